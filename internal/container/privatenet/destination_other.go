//go:build !linux

package privatenet

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
)

// Destination always fails, because containers need Linux.
func Destination(*net.TCPConn) (netip.AddrPort, error) {
	return netip.AddrPort{}, errors.ErrUnsupported
}

// OpenGate always fails too.
func OpenGate(syscall.Conn) (*os.File, error) { return nil, errors.ErrUnsupported }

// ServeGate always fails too.
func ServeGate(context.Context, *os.File, func(netip.AddrPort) bool) error {
	return errors.ErrUnsupported
}
