//go:build linux

// Package sockdiag finds the listening TCP sockets of this host.
package sockdiag

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/host/inetdiag"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"golang.org/x/sys/unix"
)

// Inode identifies a socket.
type Inode uint32

// Listener is a listening TCP socket of this host.
type Listener struct {
	Addr   netip.Addr
	Inode  Inode
	UID    uint32
	Device uint32 // index of the interface it is bound to, if any
	v6Only bool
}

// Listeners returns the sockets that listen on a port in the network of the calling thread.
func Listeners(port int) ([]Listener, error) {
	at := func(addr netip.Addr) netip.AddrPort { return netip.AddrPortFrom(addr, uint16(port)) }
	v4, err4 := Query(unix.NLM_F_DUMP, at(netip.IPv4Unspecified()), netip.AddrPort{}, 0)
	v6, err6 := Query(unix.NLM_F_DUMP, at(netip.IPv6Unspecified()), netip.AddrPort{}, 0)
	if err4 != nil || err6 != nil { // some kernels and sandboxes lack sock_diag
		return ProcListeners(port)
	}
	return append(v4, v6...), nil
}

// Acceptors returns the sockets that may accept a connection to an address. Like the kernel it
// prefers an exact address, then a wildcard of the same family, then a dual-stack wildcard.
func Acceptors(at netip.Addr, all []Listener) (inodes []Inode) {
	var wildcard, dualStack []Inode
	for _, l := range all {
		switch {
		case l.Addr == at.WithZone(""):
			inodes = append(inodes, l.Inode)
		case l.Addr.IsUnspecified() && l.Addr.Is6() == at.Is6():
			wildcard = append(wildcard, l.Inode)
		case l.Addr.IsUnspecified() && l.Addr.Is6() && !l.v6Only:
			dualStack = append(dualStack, l.Inode)
		}
	}
	if inodes == nil {
		inodes = wildcard
	}
	if inodes == nil {
		inodes = dualStack
	}
	return inodes
}

// Query queries sock_diag(7). With NLM_F_DUMP it lists the listeners of local's family and port.
// Without, it returns the listener that would accept a connection from remote, in constant time.
func Query(flags uint16, local, remote netip.AddrPort, device uint32) (list []Listener, err error) {
	sockets, err := inetdiag.Query(flags, inetdiag.Listening, local, remote, device)
	for _, s := range sockets {
		if s.State == inetdiag.Listening {
			list = append(list, Listener{Addr: s.Local.Addr(), Inode: Inode(s.Inode), UID: s.UID, Device: s.Device, v6Only: s.V6Only})
		}
	}
	return list, err
}

// ProcListeners is the slow fallback of Listeners.
func ProcListeners(port int) (all []Listener, err error) {
	for _, path := range []string{"/proc/thread-self/net/tcp", "/proc/thread-self/net/tcp6"} {
		f, err := os.Open(path)
		if errors.Is(err, os.ErrNotExist) {
			continue // a host without IPv6
		}
		if err != nil {
			return nil, err
		}
		lines := bufio.NewScanner(f)
		for lines.Scan() {
			l, at, listens := parseListener(lines.Text())
			if at == port && listens {
				all = append(all, l)
			}
			if at != 0 && !listens && !proc.UnderGVisor() { // Linux lists the listening sockets first
				break
			}
		}
		f.Close()
		if err := lines.Err(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// parseListener reads a line of /proc/net/tcp or tcp6. The port is 0 if the line is invalid.
func parseListener(line string) (l Listener, port int, listens bool) {
	f := strings.Fields(line)
	if len(f) < 10 {
		return l, 0, false
	}
	addr, number, _ := strings.Cut(f[1], ":")
	words, err := hex.DecodeString(addr)
	n, err2 := strconv.ParseUint(number, 16, 16)
	if err != nil || err2 != nil || len(words) != 4 && len(words) != 16 {
		return l, 0, false
	}
	for i := 0; i < len(words); i += 4 { // each word is in host byte order
		binary.NativeEndian.PutUint32(words[i:], binary.BigEndian.Uint32(words[i:]))
	}
	l.Addr, _ = netip.AddrFromSlice(words)
	uid, _ := strconv.ParseUint(f[7], 10, 32)
	socket, _ := strconv.ParseUint(f[9], 10, 32)
	l.Addr, l.UID, l.Inode = l.Addr.Unmap(), uint32(uid), Inode(socket)
	return l, int(n), f[3] == "0A"
}
