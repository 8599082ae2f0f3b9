package proxy

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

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

func TestHeldConnectDoesNotPollTheNode(t *testing.T) {
	n := new(closedNode)
	addr := machine.Addr()
	n.closed.Port = netip.MustParseAddrPort(addr).Port()
	s := attachServer(t, n)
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

	n = &closedNode{closed: n.closed}
	n.closed.InContainer = true
	s = attachServer(t, n)
	connect("a container", 0, 1)
	connect("the container again, whose ports the proxy cannot see", 0, 1)
}
