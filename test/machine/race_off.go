//go:build !race

package machine

// RaceDetector reports whether the tests were built with -race.
const RaceDetector = false
