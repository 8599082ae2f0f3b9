package proc

import (
	"encoding/binary"
	"fmt"
	"net"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Reading the sockets from /proc many times a second would keep a core busy, because other tests leave thousands
// in TIME_WAIT. With sock_diag(7), the kernel can omit those, or look up a single connection.

// diagRequest is struct inet_diag_req_v2. Its ports and addresses are in network byte order.
type diagRequest struct {
	Family, Protocol      uint8
	_                     [2]byte
	States                uint32 // one bit for each
	LocalPort, RemotePort [2]byte
	Local, Remote         [16]byte
	_                     uint32
	Cookie                uint64
}

// anyCookie matches whichever socket has the requested addresses.
const anyCookie = ^uint64(0)

// The offsets and the size of struct inet_diag_msg.
const diagState, diagLocalPort, diagRemotePort, diagInode, diagSize = 1, 4, 6, 68, 72

// socketsFromNetlink lists the TCP sockets that are not in TIME_WAIT.
func socketsFromNetlink() ([]Socket, error) {
	const states = ^uint32(1 << timeWait)
	v4, err := askKernel(netlink.Dump, diagRequest{Family: unix.AF_INET, States: states})
	if err != nil {
		return nil, err
	}
	v6, err := askKernel(netlink.Dump, diagRequest{Family: unix.AF_INET6, States: states})
	return append(v4, v6...), err
}

// lookUp returns the end of an IPv4 connection that has the address local.
func lookUp(local, remote *net.TCPAddr) ([]Socket, error) {
	request := diagRequest{Family: unix.AF_INET, Cookie: anyCookie}
	binary.BigEndian.PutUint16(request.LocalPort[:], uint16(local.Port))
	binary.BigEndian.PutUint16(request.RemotePort[:], uint16(remote.Port))
	copy(request.Local[:], local.IP.To4())
	copy(request.Remote[:], remote.IP.To4())
	return askKernel(0, request)
}

func askKernel(flags netlink.HeaderFlags, request diagRequest) ([]Socket, error) {
	conn, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	request.Protocol = unix.IPPROTO_TCP
	data, _ := binary.Append(nil, binary.NativeEndian, request) // it has a fixed size
	header := netlink.Header{Type: unix.SOCK_DIAG_BY_FAMILY, Flags: netlink.Request | flags}
	replies, err := conn.Execute(netlink.Message{Header: header, Data: data})
	if err != nil {
		return nil, err
	}
	var all []Socket
	for _, reply := range replies {
		b := reply.Data
		if len(b) < diagSize {
			return nil, fmt.Errorf("sock_diag described a socket in %d bytes", len(b))
		}
		all = append(all, Socket{
			LocalPort:  int(binary.BigEndian.Uint16(b[diagLocalPort:])),
			RemotePort: int(binary.BigEndian.Uint16(b[diagRemotePort:])),
			State:      int(b[diagState]),
			Inode:      uint64(binary.NativeEndian.Uint32(b[diagInode:])),
		})
	}
	return all, nil
}
