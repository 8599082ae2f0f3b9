package localpeer

import (
	"errors"
	"net/netip"
)

// Supported reports whether the kernel names the users of sockets.
func Supported() bool { return false }

func connectionOwner(_, _ netip.AddrPort) (uint32, error) { return 0, errors.ErrUnsupported }

func listenerOwner(netip.AddrPort) (uint32, error) { return 0, errors.ErrUnsupported }

func clientsOf(netip.AddrPort) ([]netip.AddrPort, error) { return nil, errors.ErrUnsupported }
