//go:build linux

// Package inetdiag asks the kernel about the TCP sockets of this host; see sock_diag(7).
package inetdiag

import (
	"encoding/binary"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// State is the state of a TCP socket.
type State uint8

// The states that callers select.
const (
	Established State = 1
	Listening   State = 10
)

// Socket is a TCP socket. Its addresses are never IPv4-mapped.
type Socket struct {
	State         State
	Local, Remote netip.AddrPort
	Inode         uint32 // 0 if no process has the socket open; UID then means nothing
	UID           uint32
	Device        uint32 // index of the interface it is bound to, if any
	V6Only        bool
}

// Constants of linux/inet_diag.h.
const (
	diagRequestSize = 56 // struct inet_diag_req_v2
	diagMessageSize = 72 // struct inet_diag_msg
	diagV6Only      = 11 // INET_DIAG_SKV6ONLY
)

var buffers = sync.Pool{New: func() any { return new(make([]byte, 32<<10)) }}

// spare is a socket without unread answers, or 0. Opening one costs more than a query, and each
// connection to a command makes two.
var spare atomic.Int32

// Query with NLM_F_DUMP lists the sockets in a state that have local's family and, unless it is 0, its
// port. Without that flag it ignores state, and returns in constant time the socket that would get a packet
// from remote, which is a listener if there is no such connection.
func Query(flags uint16, state State, local, remote netip.AddrPort, device uint32) (list []Socket, err error) {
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
	if _, err := unix.Write(fd, diagRequest(flags, state, local, remote, device)); err != nil {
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
			case len(m.Data) >= diagMessageSize:
				list = append(list, parseDiagMessage(m.Data))
			}
		}
		if flags&unix.NLM_F_DUMP == 0 {
			return list, nil
		}
	}
}

func diagRequest(flags uint16, state State, local, remote netip.AddrPort, device uint32) []byte {
	message := make([]byte, unix.SizeofNlMsghdr+diagRequestSize)
	binary.NativeEndian.PutUint32(message, uint32(len(message)))
	binary.NativeEndian.PutUint16(message[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(message[6:], unix.NLM_F_REQUEST|flags)
	request := message[unix.SizeofNlMsghdr:]
	request[0], request[1] = unix.AF_INET, unix.IPPROTO_TCP
	if local.Addr().Is6() {
		request[0] = unix.AF_INET6
	}
	binary.NativeEndian.PutUint32(request[4:], 1<<state)
	binary.BigEndian.PutUint16(request[8:], local.Port())
	binary.BigEndian.PutUint16(request[10:], remote.Port())
	copy(request[12:], local.Addr().AsSlice())
	copy(request[28:], remote.Addr().AsSlice())
	binary.NativeEndian.PutUint32(request[44:], device)
	binary.NativeEndian.PutUint64(request[48:], ^uint64(0)) // INET_DIAG_NOCOOKIE
	return message
}

func parseDiagMessage(m []byte) Socket {
	endpoint := func(port, addr []byte) netip.AddrPort {
		ip := netip.AddrFrom4([4]byte(addr))
		if m[0] == unix.AF_INET6 {
			ip = netip.AddrFrom16([16]byte(addr)).Unmap()
		}
		return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port))
	}
	s := Socket{
		State:  State(m[1]),
		Local:  endpoint(m[4:], m[8:]),
		Remote: endpoint(m[6:], m[24:]),
		Device: binary.NativeEndian.Uint32(m[40:]),
		UID:    binary.NativeEndian.Uint32(m[64:]),
		Inode:  binary.NativeEndian.Uint32(m[68:]),
	}
	for attr := m[diagMessageSize:]; len(attr) > unix.SizeofNlAttr; {
		if binary.NativeEndian.Uint16(attr[2:]) == diagV6Only {
			s.V6Only = attr[unix.SizeofNlAttr] != 0
		}
		size := (int(binary.NativeEndian.Uint16(attr)) + 3) &^ 3
		attr = attr[min(max(size, unix.SizeofNlAttr), len(attr)):]
	}
	return s
}
