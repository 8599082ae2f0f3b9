package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/privatenet"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// closedNode refuses every dial as a closed port, and counts them.
type closedNode struct {
	testNode
	closed privatenet.ClosedPortError
	dials  atomic.Int64
}

func (n *closedNode) DialChild(context.Context, Target) (*net.TCPConn, func(), error) {
	n.dials.Add(1)
	return nil, nil, errors.Join(&sup.Problem{Code: sup.CodeNotListening}, &n.closed)
}

// attachServer returns a proxy that asks host for its connections.
func attachServer(t *testing.T, host Host) *server {
	near, far, err := socketPair()
	must(0, err)
	m := NewManager("n2", true, hclog.NewNullLogger())
	m.host = host
	node := &instance{control: newControl(near), manager: m, attached: t.Context(), fail: func(error) {}}
	d := &dialer{control: newControl(must(unixConn(far))), attached: t.Context(), waiting: map[uint64]chan message{}}
	m.tasks.Go(node.receiveAll)
	m.tasks.Go(func() {
		for answer, err := d.receive(); err == nil; answer, err = d.receive() {
			d.deliver(answer)
		}
	})
	t.Cleanup(func() {
		near.Close()
		m.tasks.Wait()
	})
	return &server{node: d, accounts: map[Listener]*account{}}
}

// enterNewNetwork moves the test into a network of its own, for which its thread stands as the first process.
func enterNewNetwork(t *testing.T) (init int, network uint64) {
	runtime.LockOSThread()
	own := must(unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0))
	t.Cleanup(func() { unix.Close(own) })
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skipf("needs CAP_SYS_ADMIN: %v", err)
	}
	t.Cleanup(func() { must(0, unix.Setns(own, unix.CLONE_NEWNET)) }) // the main thread would outlive the test
	var stat unix.Stat_t
	must(0, unix.Stat("/proc/thread-self/ns/net", &stat))
	return unix.Gettid(), stat.Ino
}

func TestHeldConnectDoesNotPollTheNode(t *testing.T) {
	for _, network := range []string{"host", "container"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			var n closedNode
			addr := machine.Addr()
			n.closed.Port = netip.MustParseAddrPort(addr).Port()
			if network == "container" {
				n.closed.Init, n.closed.Network = enterNewNetwork(t)
				addr = fmt.Sprint(":", n.closed.Port)
			}
			s := attachServer(t, &n)
			db := fsm.Sibling{ID: "db", Settled: true, Backends: []fsm.SiblingBackend{{Backend: backendOn("n2", "db", true)}}}
			connect := func(when string, held time.Duration, want int64) {
				db.LaunchedAt = time.Now().Add(held - listenWithin).UnixNano()
				s.table.Store(newTable(namesTable(db).Config, s.account))
				_, err := s.connectSibling(t.Context(), askFor("shop", "db", n.closed.Port))
				if got := n.dials.Swap(0); got != want || RefusalOf(err).Code != string(codePortClosed) {
					t.Errorf("%s: got %v after asking the node %d times, want %d", when, err, got, want)
				}
			}
			const severalAttempts = 8 * MinRetry
			connect("the first client", severalAttempts, 1)
			connect("another client", severalAttempts, 0)
			defer must(net.Listen("tcp4", addr)).Close()
			connect("after a socket has opened", 0, 1)
			if network == "container" {
				connect("after the node has rejected that socket", severalAttempts, 0)
			}
		})
	}
}
