package privatenet

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/host/inplace"
)

// From linux/netfilter/nfnetlink_queue.h. The library go-nfqueue configures a queue in several requests,
// and fails if a packet arrives between them.
const (
	messageVerdict, messageConfig                        = 1, 2
	packetID, packetVerdict, packetMark, packetPayload   = 1, 2, 3, 10
	configCommand, configParams, configMask, configFlags = 1, 2, 4, 5
	commandBind, copyPacket, failOpen                    = 1, 2, 1
	verdictDrop, verdictAccept                           = 0, 1
)

// gateWithin bounds the wait for the proxy.
const gateWithin = 5 * time.Second

// InstallGate waits until ServeGate runs for the network of the calling thread, and adds the rules.
func InstallGate(ctx context.Context) error {
	wait, cancel := context.WithTimeout(ctx, gateWithin)
	defer cancel()
	inplace.Await(wait, gateServed)
	return gateRules.install(ctx, 0)
}

func gateServed() bool {
	queues, _ := os.ReadFile("/proc/thread-self/net/netfilter/nfnetlink_queue")
	return len(queues) > 0
}

// OpenGate returns the socket for ServeGate in the network of a listener from SetUp. Opening it needs CAP_SYS_ADMIN,
// but serving it only CAP_NET_ADMIN.
func OpenGate(listener syscall.Conn) (*os.File, error) {
	namespace, err := NamespaceOf(listener)
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{NetNS: int(namespace.Fd())})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	var socket int
	err = cmp.Or(conn.SetOption(netlink.NoENOBUFS, true), inplace.WithFD(conn, func(fd int) (err error) {
		socket, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		return err
	}))
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(socket), "gate"), nil
}

// ServeGate delays each connection in the network of a socket from OpenGate until admit returns, and refuses it unless
// the result is true. It closes the socket when ctx is done. The kernel bounds the concurrent calls of admit at 1,024.
func ServeGate(ctx context.Context, conn *os.File, admit func(to netip.AddrPort) bool) error {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })()
	const headerBytes = 64 // of IP with all options, and the ports
	err := sendToQueue(conn, messageConfig, []netlink.Attribute{
		{Type: configCommand, Data: []byte{commandBind, 0, 0, 0}}, {Type: configParams, Data: []byte{3: headerBytes, copyPacket}},
		{Type: configMask, Data: []byte{3: failOpen}}, {Type: configFlags, Data: []byte{3: failOpen}},
	})
	var held sync.Map // of syn
	decide := func(m syscall.NetlinkMessage) {
		id, packet := parseQueued(m.Data)
		verdict, mark := byte(verdictDrop), byte(0)
		if _, retransmitted := held.LoadOrStore(packet, nil); !retransmitted {
			if verdict = verdictAccept; !admit(packet.to) {
				mark = 1
			}
			held.Delete(packet)
		}
		_ = sendToQueue(conn, messageVerdict, []netlink.Attribute{ // the client retransmits
			{Type: packetVerdict, Data: append([]byte{3: verdict}, id[:]...)}, {Type: packetMark, Data: []byte{3: mark}},
		})
	}
	var decisions sync.WaitGroup
	defer decisions.Wait()
	// One goroutine is reused, because a new one grows its stack several times while the client waits.
	worker := make(chan syscall.NetlinkMessage)
	defer close(worker)
	decisions.Go(func() {
		for m := range worker {
			decide(m)
		}
	})
	// A verdict causes ENOENT if the kernel has dropped the packet, as it does when an interface goes down.
	for err == nil || errors.Is(err, unix.ENOENT) {
		var messages []syscall.NetlinkMessage
		messages, err = receiveQueued(conn)
		for _, m := range messages {
			select {
			case worker <- m:
			default: // a decision can take seconds, and must not delay the others
				decisions.Go(func() { decide(m) })
			}
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("read the queue of new connections: %w", err)
}

// Package netlink cannot use a socket that another process has opened, so these functions read and write it.

func sendToQueue(conn *os.File, kind uint16, attributes []netlink.Attribute) error {
	body, _ := netlink.MarshalAttributes(attributes) // they are short
	body = append(make([]byte, 4), body...)          // the header of queue 0
	header := unix.NlMsghdr{Len: uint32(unix.SizeofNlMsghdr + len(body)), Type: unix.NFNL_SUBSYS_QUEUE<<8 | kind, Flags: unix.NLM_F_REQUEST}
	message, _ := binary.Append(nil, binary.NativeEndian, header) // the type is fixed
	_, err := conn.Write(append(message, body...))
	return err
}

func receiveQueued(conn *os.File) ([]syscall.NetlinkMessage, error) {
	datagram := make([]byte, 1024) // it has one message, with the headers of a packet
	n, err := conn.Read(datagram)
	if err != nil {
		return nil, err
	}
	messages, err := syscall.ParseNetlinkMessage(datagram[:n])
	if len(messages) > 0 && messages[0].Header.Type == unix.NLMSG_ERROR {
		return nil, unix.Errno(-int32(binary.NativeEndian.Uint32(messages[0].Data)))
	}
	return messages, err
}

// syn identifies an attempt to connect.
type syn struct {
	from uint16
	to   netip.AddrPort
}

func parseQueued(message []byte) (id [4]byte, packet syn) {
	attributes, _ := netlink.UnmarshalAttributes(message[min(4, len(message)):])
	var ip [64]byte
	for _, a := range attributes {
		switch a.Type {
		case packetID:
			copy(id[:], a.Data)
		case packetPayload:
			copy(ip[:], a.Data)
		}
	}
	ports := ip[4*(ip[0]&15):]
	to := netip.AddrPortFrom(netip.AddrFrom4([4]byte(ip[16:])), binary.BigEndian.Uint16(ports[2:]))
	return id, syn{binary.BigEndian.Uint16(ports), to}
}

// NamespaceOf opens the network namespace of a socket.
func NamespaceOf(socket syscall.Conn) (*os.File, error) {
	var namespace int
	err := inplace.WithFD(socket, func(fd int) (err error) { namespace, err = unix.IoctlRetInt(fd, unix.SIOCGSKNS); return err })
	if err != nil {
		return nil, fmt.Errorf("open the network of a socket: %w", err)
	}
	return os.NewFile(uintptr(namespace), "network"), nil
}
