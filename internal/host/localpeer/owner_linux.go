package localpeer

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/supnode/supnode/internal/host/inetdiag"
	"golang.org/x/sys/unix"
)

// unsupported are the errors of kernels and sandboxes that lack sock_diag for TCP.
var unsupported = []unix.Errno{
	unix.EPROTONOSUPPORT, unix.EAFNOSUPPORT, unix.EOPNOTSUPP, unix.ENOENT, unix.EINVAL, unix.EPERM, unix.EACCES, unix.ENOSYS,
}

var supported atomic.Pointer[bool]

// Supported reports whether the kernel names the users of sockets. A passing failure, such as a lack of
// descriptors, counts as support, so that it admits nobody.
func Supported() bool {
	if known := supported.Load(); known != nil {
		return *known
	}
	_, err := inetdiag.Query(unix.NLM_F_DUMP, inetdiag.Listening, netip.AddrPortFrom(netip.IPv4Unspecified(), 1), netip.AddrPort{}, 0)
	errno, _ := errors.AsType[unix.Errno](err)
	lacks := slices.Contains(unsupported, errno)
	if err == nil || lacks {
		supported.Store(new(!lacks))
	}
	return !lacks
}

// connectionOwner returns the user of the socket at local that is connected to remote.
func connectionOwner(local, remote netip.AddrPort) (uint32, error) {
	s, err := find(local, remote)
	if err == nil && s.State == inetdiag.Listening { // the connection is gone, and a listener has its port
		return 0, errClosed
	}
	return s.UID, err
}

func listenerOwner(at netip.AddrPort) (uint32, error) {
	s, err := find(at, netip.AddrPortFrom(at.Addr(), 0))
	return s.UID, err
}

// loopbackIndex is that of lo in every network namespace. A query with it also finds the sockets that are bound
// to lo, such as that of curl --interface lo.
const loopbackIndex = 1

func find(local, remote netip.AddrPort) (inetdiag.Socket, error) {
	found, err := inetdiag.Query(0, inetdiag.Established, local, remote, loopbackIndex)
	switch {
	case err != nil && !errors.Is(err, unix.ENOENT):
		return inetdiag.Socket{}, fmt.Errorf("the peer's user is unknown: %w", err)
	case len(found) == 0 || found[0].Inode == 0: // the kernel reports a closed socket as root's
		return inetdiag.Socket{}, errClosed
	}
	return found[0], nil
}

func clientsOf(at netip.AddrPort) (clients []netip.AddrPort, err error) {
	sockets, err := inetdiag.Query(unix.NLM_F_DUMP, inetdiag.Established, at, netip.AddrPort{}, 0)
	for _, s := range sockets {
		if s.Local == at {
			clients = append(clients, s.Remote)
		}
	}
	return clients, err
}
