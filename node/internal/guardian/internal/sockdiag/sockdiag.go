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
	"sync"
	"sync/atomic"
	"syscall"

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

// Constants of linux/inet_diag.h.
const (
	diagRequestSize = 56 // struct inet_diag_req_v2
	diagMessageSize = 72 // struct inet_diag_msg
	diagV6Only      = 11 // INET_DIAG_SKV6ONLY
	tcpListen       = 10
)

var buffers = sync.Pool{New: func() any { return new(make([]byte, 32<<10)) }}

// spare is a socket without unread answers, or 0. Opening one costs more than a query, and each
// connection to a command makes two.
var spare atomic.Int32

// Query queries sock_diag(7). With NLM_F_DUMP it lists the listeners of local's family and port.
// Without, it returns the listener that would accept a connection from remote, in constant time.
func Query(flags uint16, local, remote netip.AddrPort, device uint32) (list []Listener, err error) {
	var fd int
	if flags&unix.NLM_F_DUMP == 0 { // a dump may be for another network than that of the spare socket
		fd = int(spare.Swap(0))
	}
	if fd == 0 {
		if fd, err = unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK,
			unix.NETLINK_SOCK_DIAG); err != nil {
			return nil, err
		}
	}
	defer func() {
		if err != nil || flags&unix.NLM_F_DUMP != 0 || !spare.CompareAndSwap(0, int32(fd)) {
			unix.Close(fd)
		}
	}()
	if _, err := unix.Write(fd, diagRequest(flags, local, remote, device)); err != nil {
		return nil, err
	}
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	for {
		n, err := unix.Read(fd, *buffer) // the kernel answers synchronously
		if err != nil {
			return nil, err
		}
		messages, err := syscall.ParseNetlinkMessage((*buffer)[:n])
		if err != nil {
			return nil, err
		}
		for _, m := range messages {
			switch last := m.Header.Type == unix.NLMSG_DONE || m.Header.Type == unix.NLMSG_ERROR; {
			case last && len(m.Data) >= 4 && binary.NativeEndian.Uint32(m.Data) != 0:
				return nil, unix.Errno(-binary.NativeEndian.Uint32(m.Data))
			case last:
				return list, nil
			case len(m.Data) >= diagMessageSize && m.Data[1] == tcpListen:
				list = append(list, parseDiagMessage(m.Data))
			}
		}
		if flags&unix.NLM_F_DUMP == 0 {
			return list, nil
		}
	}
}

func diagRequest(flags uint16, local, remote netip.AddrPort, device uint32) []byte {
	message := make([]byte, unix.SizeofNlMsghdr+diagRequestSize)
	binary.NativeEndian.PutUint32(message, uint32(len(message)))
	binary.NativeEndian.PutUint16(message[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(message[6:], unix.NLM_F_REQUEST|flags)
	request := message[unix.SizeofNlMsghdr:]
	request[0], request[1] = unix.AF_INET, unix.IPPROTO_TCP
	if local.Addr().Is6() {
		request[0] = unix.AF_INET6
	}
	binary.NativeEndian.PutUint32(request[4:], 1<<tcpListen)
	binary.BigEndian.PutUint16(request[8:], local.Port())
	binary.BigEndian.PutUint16(request[10:], remote.Port())
	copy(request[12:], local.Addr().AsSlice())
	copy(request[28:], remote.Addr().AsSlice())
	binary.NativeEndian.PutUint32(request[44:], device)
	binary.NativeEndian.PutUint64(request[48:], ^uint64(0)) // INET_DIAG_NOCOOKIE
	return message
}

func parseDiagMessage(m []byte) Listener {
	l := Listener{
		Addr:   netip.AddrFrom4([4]byte(m[8:])),
		Device: binary.NativeEndian.Uint32(m[40:]),
		UID:    binary.NativeEndian.Uint32(m[64:]),
		Inode:  Inode(binary.NativeEndian.Uint32(m[68:])),
	}
	if m[0] == unix.AF_INET6 {
		l.Addr = netip.AddrFrom16([16]byte(m[8:])).Unmap()
	}
	for attr := m[diagMessageSize:]; len(attr) > unix.SizeofNlAttr; {
		if binary.NativeEndian.Uint16(attr[2:]) == diagV6Only {
			l.v6Only = attr[unix.SizeofNlAttr] != 0
		}
		size := (int(binary.NativeEndian.Uint16(attr)) + 3) &^ 3
		attr = attr[min(max(size, unix.SizeofNlAttr), len(attr)):]
	}
	return l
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
