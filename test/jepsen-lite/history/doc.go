// Package history is an implementation detail that defines the evidence of a run: child journals,
// client operations, injected faults, event streams, fenced writes and round timings. All times use
// this host's CLOCK_MONOTONIC. The package does not interpret them and does not import supnode's
// types.
//
// A history is saved as one JSON file so that it can be checked again:
//
//	h, err := history.Load("red/history.json")
package history
