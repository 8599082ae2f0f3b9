//go:build linux

package guardian

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"syscall"

	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/sockdiag"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// isPortBound reports whether a socket has a TCP port at any address.
func isPortBound(port int) bool {
	syscall.ForkLock.RLock() // a concurrent fork must not inherit the test sockets
	defer syscall.ForkLock.RUnlock()
	taken := func(family int, addr unix.Sockaddr) bool {
		fd, err := unix.Socket(family, unix.SOCK_STREAM, 0)
		if err != nil { // the host may lack IPv6
			return false
		}
		defer unix.Close(fd)
		return unix.Bind(fd, addr) == unix.EADDRINUSE
	}
	return taken(unix.AF_INET, &unix.SockaddrInet4{Port: port}) || taken(unix.AF_INET6, &unix.SockaddrInet6{Port: port})
}

// findHolders maps sockets to the first of the processes that has them open. hidden is the set of
// user IDs of the processes that could not be inspected.
func findHolders(processes []int, sockets []sockdiag.Listener) (holders map[sockdiag.Inode]int, hidden map[uint32]bool) {
	holders, hidden = map[sockdiag.Inode]int{}, map[uint32]bool{}
	wanted := map[string]sockdiag.Inode{}
	for _, l := range sockets {
		wanted[fmt.Sprintf("socket:[%d]", l.Inode)] = l.Inode
	}
	for _, pid := range processes {
		fds, err := proc.NumericEntries(proc.Path(pid, "fd"))
		for _, fd := range fds {
			var link string
			if link, err = os.Readlink(proc.Path(pid, "fd/"+strconv.Itoa(fd))); errors.Is(err, os.ErrPermission) {
				break
			}
			if socket, found := wanted[link]; found {
				holders[socket] = pid
				delete(wanted, link)
			}
			if len(wanted) == 0 {
				return holders, hidden
			}
		}
		if errors.Is(err, os.ErrPermission) {
			if s, found := proc.ReadStat(pid); found && !s.Exiting() { // a zombie's descriptors are denied too
				if uid, found := proc.StatusValue(pid, "Uid"); found {
					hidden[uint32(uid)] = true
				}
			}
		}
	}
	return holders, hidden
}

// priorListeners returns the sockets that already listen on the port of a readiness probe. They prove
// nothing about the command. A socket that appears later may pass the probe even if another process holds
// it, such as the proxy of a container that the command has started.
func priorListeners(spec sup.Ready) []sockdiag.Listener {
	port := ""
	if spec.TCP != "" {
		_, port, _ = net.SplitHostPort(spec.TCP)
	} else if u, err := url.Parse(spec.HTTP); err == nil {
		port = cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	}
	n, err := strconv.Atoi(port)
	if err != nil {
		return nil
	}
	all, _ := sockdiag.Listeners(n)
	return all
}

// localAddrs returns the addresses at which a local client reaches the socket.
func localAddrs(l sockdiag.Listener) (list []netip.Addr) {
	candidates := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
	if !l.Addr.IsUnspecified() {
		candidates = []netip.Addr{l.Addr}
	} else if device, err := net.InterfaceByIndex(int(l.Device)); err == nil {
		candidates = interfaceIPs(device.Addrs)
	}
	for _, addr := range candidates {
		if addr.Is6() && addr.IsLinkLocalUnicast() {
			addr = addr.WithZone(strconv.Itoa(int(l.Device)))
		}
		if sockdiag.Acceptors(addr, []sockdiag.Listener{l}) != nil {
			list = append(list, addr)
		}
	}
	return list
}

func interfaceIPs(list func() ([]net.Addr, error)) (ips []netip.Addr) {
	addrs, _ := list()
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			ips = append(ips, p.Addr())
		}
	}
	return ips
}
