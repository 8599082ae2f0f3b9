package privatenet

import (
	"errors"
	"net"
	"os"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/host/inplace"
)

// queueBytes holds several thousand queries, in a burst or while no Resolver reads them.
const queueBytes = 2 << 20

// ListenDNS opens the sockets of the name server in the network of the calling thread.
func ListenDNS() (udp, tcp *os.File, err error) {
	packets, err := net.ListenPacket("udp4", resolverAddr)
	if err != nil {
		return nil, nil, err
	}
	defer packets.Close()
	streams, err := net.Listen("tcp4", resolverAddr)
	if err != nil {
		return nil, nil, err
	}
	defer streams.Close()
	udp, udpErr := packets.(*net.UDPConn).File()
	tcp, tcpErr := streams.(*net.TCPListener).File()
	if err := errors.Join(udpErr, tcpErr); err != nil {
		udp.Close()
		tcp.Close()
		return nil, nil, err
	}
	_ = inplace.WithFD(udp, func(fd int) error { // in a user namespace, the default size remains
		return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, queueBytes)
	})
	return udp, tcp, nil
}
