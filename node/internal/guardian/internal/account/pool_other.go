//go:build !linux

package account

// Pool exists only on Linux.
type Pool struct{}
