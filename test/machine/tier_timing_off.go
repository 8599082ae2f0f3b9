//go:build !integration || !timing

package machine

// Timing reports whether the tests were built with the tags "integration" and "timing".
const Timing = false
