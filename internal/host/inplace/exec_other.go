//go:build !linux

package inplace

import "errors"

// Supported reports whether a process can restart in place on this platform.
const Supported = false

// Received returns nil.
func Received() (*Handover, error) { return nil, nil }

const noSignal, receiveCloseOnExec = 0, 0

// OwnKeeper returns nil.
func OwnKeeper() *Keeper { return nil }

// BecomeKeeper always fails.
func BecomeKeeper() error { return errors.ErrUnsupported }

// Exec always fails.
func (*Handover) Exec(string, []string, []string) error { return errors.ErrUnsupported }
