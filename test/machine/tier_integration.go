//go:build integration

package machine

// Integration reports whether the tests were built with the tag "integration".
const Integration = true
