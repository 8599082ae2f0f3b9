package routing

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

type agentRole struct{ fixedRole }

func (agentRole) IsLeader() bool       { return false }
func (agentRole) Suspect(sup.NodeName) {}

func openPort(t *testing.T, name sup.NodeName) *rpc.Port {
	t.Helper()
	p, err := rpc.Open(rpc.Config{Node: name, Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

// The agents of a large cluster have little lease left when they notice that the leader is silent.
func TestStaggeredAgentDialsOnlyTheSuccessor(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), await.Patience)
	defer cancel()
	var replaced atomic.Bool
	var oldStreams atomic.Int64
	leader := func(server sup.NodeName) sup.NodeName {
		if replaced.Load() && server != "n1" { // n1 does not notice
			return "n3"
		}
		return "n1"
	}
	var servers []peers.Server
	for _, name := range []sup.NodeName{"n1", "n2", "n3"} {
		p := openPort(t, name)
		p.SetLeader(func() (sup.NodeName, string, bool) { return leader(name), "", leader(name) == name })
		p.OnSync(func(*rpc.SyncConn) {
			if name == "n1" {
				oldStreams.Add(1)
			}
			<-ctx.Done()
		})
		peers.Handle(p, peers.MethodWho, func(context.Context, sup.NodeName, peers.WhoRequest) (any, error) {
			return peers.WhoReply{Leader: leader(name)}, nil
		})
		servers = append(servers, peers.Server{Name: name, Addr: p.Advertise()})
	}
	// With these terms a grant is overdue after a second, and every other timeout is at least 5 s.
	terms := fsm.Lease{TTL: int64(20 * time.Second), H: int64(20 * time.Second)}
	client := peers.NewClient("a1", openPort(t, "a1"), peers.NewBook(servers, nil, nil), terms)
	r := New(agentRole{}, client, nil, hclog.NewNullLogger())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { r.Run(ctx) })
	conn, err := r.Connect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	client.Stagger.Store(terms.H)
	replaced.Store(true)
	if err := conn.Send(lease.FromAgent{Renew: &lease.Renew{Seq: 1}}); err != nil {
		t.Fatal(err)
	}
	if wait, limit := conn.(*stream).untilOverdue(), terms.GrantTimeout(client.Port.RoundTrip()); wait > limit {
		t.Errorf("the grant is overdue after %s, want at most %s", wait, limit)
	}
	if conn, err = r.Connect(ctx); err != nil {
		t.Fatal(err)
	}
	if conn.Leader() != "n3" || oldStreams.Load() != 1 {
		t.Errorf("connected to %s after %d streams to n1, want n3 after 1", conn.Leader(), oldStreams.Load())
	}
}
