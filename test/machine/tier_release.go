//go:build integration && release

package machine

// Release reports whether the tests were built with the tags "integration" and "release".
const Release = true
