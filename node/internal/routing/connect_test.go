package routing

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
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

func openPort(t *testing.T, cfg rpc.Config) *rpc.Port {
	t.Helper()
	cfg.Listen = "127.0.0.1:0"
	p, err := rpc.Open(cfg)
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
	leader := func(server sup.NodeName) sup.NodeName {
		if replaced.Load() && server != "n1" { // n1 does not notice
			return "n3"
		}
		return "n1"
	}
	var servers []peers.Server
	for _, name := range []sup.NodeName{"n1", "n2", "n3"} {
		p := openPort(t, rpc.Config{Node: name})
		p.SetLeader(func() (sup.NodeName, string, bool) { return leader(name), "", leader(name) == name })
		p.OnSync(func(*rpc.SyncConn) { <-ctx.Done() })
		peers.Handle(p, peers.MethodWho, func(context.Context, sup.NodeName, peers.WhoRequest) (any, error) {
			return peers.WhoReply{Leader: leader(name)}, nil
		})
		servers = append(servers, peers.Server{Name: name, Addr: p.Advertise()})
	}
	port := openPort(t, rpc.Config{Node: "a1", Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == servers[0].Addr && replaced.Load() {
			t.Error("the agent dialed the silent leader again")
			cancel()
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}})
	// A grant is overdue after a second. The successor then has 5 s to answer.
	terms := fsm.Lease{TTL: int64(20 * time.Second), H: int64(20 * time.Second)}
	client := peers.NewClient("a1", port, peers.NewBook(servers, nil, nil), terms)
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
	if conn.Leader() != "n3" {
		t.Errorf("connected to %s, want n3", conn.Leader())
	}
}

func TestReconnectDelayEndsWhenGrantIsOverdue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client := &peers.Client{}
		client.Stagger.Store(int64(time.Second))
		r := New(agentRole{}, client, nil, nil)
		for limit, pending := range map[time.Duration][]renewal{
			time.Second:            nil,
			100 * time.Millisecond: {{due: time.Now().Add(100 * time.Millisecond)}},
			0:                      {{due: time.Now()}, {due: time.Now().Add(time.Second)}},
		} {
			s := &stream{router: r, pending: pending}
			var longest time.Duration
			for range 200 {
				longest = max(longest, s.reconnectDelay())
			}
			if longest < limit/2 || longest > limit {
				t.Errorf("the longest delay is %s, want close to %s", longest, limit)
			}
		}
	})
}
