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

// The kernel would complete a handshake with the listener whether or not the sibling listens. The gate
// therefore holds each SYN in a netfilter queue until the proxy has decided. While no proxy reads the queue,
// as during a restart in place, packets pass and connections wait in the listener's backlog.
const gateRules = `*mangle
-A OUTPUT -p tcp --syn -d ` + addresses + ` -j NFQUEUE --queue-bypass
COMMIT
*filter
-A OUTPUT -p tcp -m mark --mark 1 --syn -j REJECT --reject-with tcp-reset
COMMIT
`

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
	return restore(ctx, "iptables-restore", gateRules)
}

func gateServed() bool {
	queues, _ := os.ReadFile("/proc/thread-self/net/netfilter/nfnetlink_queue")
	return len(queues) > 0
}

// ServeGate delays each connection to a listener from SetUp until admit returns, and refuses it unless the
// result is true. It returns when ctx is done. The kernel bounds the concurrent calls of admit at 1,024.
func ServeGate(ctx context.Context, listener syscall.Conn, admit func(to netip.AddrPort) bool) error {
	namespace, err := NamespaceOf(listener)
	if err != nil {
		return err
	}
	defer namespace.Close()
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{NetNS: int(namespace.Fd())})
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })()
	const headerBytes = 64 // of IP with all options, and the ports
	err = cmp.Or(conn.SetOption(netlink.NoENOBUFS, true), sendToQueue(conn, messageConfig, []netlink.Attribute{
		{Type: configCommand, Data: []byte{commandBind, 0, 0, 0}}, {Type: configParams, Data: []byte{3: headerBytes, copyPacket}},
		{Type: configMask, Data: []byte{3: failOpen}}, {Type: configFlags, Data: []byte{3: failOpen}},
	}))
	var held sync.Map // of syn
	decide := func(m netlink.Message) {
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
	worker := make(chan netlink.Message)
	defer close(worker)
	decisions.Go(func() {
		for m := range worker {
			decide(m)
		}
	})
	// A verdict causes ENOENT if the kernel has dropped the packet, as it does when an interface goes down.
	for err == nil || errors.Is(err, unix.ENOENT) {
		var messages []netlink.Message
		messages, err = conn.Receive()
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

func sendToQueue(conn *netlink.Conn, kind netlink.HeaderType, attributes []netlink.Attribute) error {
	body, _ := netlink.MarshalAttributes(attributes) // they are short
	_, err := conn.Send(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_QUEUE<<8 | kind, Flags: netlink.Request},
		Data:   append(make([]byte, 4), body...), // the header of queue 0
	})
	return err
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
