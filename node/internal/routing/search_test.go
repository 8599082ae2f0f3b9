package routing

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/virtual"
)

type fixedRole struct {
	Node
	replica *replica.Replica
}

func (n fixedRole) Replica() *replica.Replica { return n.replica }

// A search must not slow down while it can still save the lease, or on a server.
func TestSearchBacksOffOnlyOnAgentsWithoutLease(t *testing.T) {
	t.Parallel()
	const ttl, heartbeat, stagger = 3 * time.Second, 500 * time.Millisecond, 250 * time.Millisecond
	for name, tc := range map[string]struct {
		node                      fixedRole
		searching, stagger, limit time.Duration
	}{
		"agent with a lease":       {searching: ttl - 1, stagger: stagger},
		"server":                   {node: fixedRole{replica: &replica.Replica{}}, searching: time.Hour},
		"agent in a small cluster": {searching: ttl, limit: heartbeat},
		"agent in a large cluster": {searching: time.Hour, stagger: stagger, limit: heartbeat + 8*stagger},
	} {
		client := &peers.Client{}
		client.SetLease(fsm.Lease{TTL: int64(ttl), H: int64(heartbeat)})
		client.Stagger.Store(int64(tc.stagger))
		r := New(tc.node, client, nil, nil)
		var longest time.Duration
		for range 200 {
			longest = max(longest, r.backoff(tc.searching))
		}
		if longest < tc.limit/2 || longest > tc.limit {
			t.Errorf("%s: the longest backoff is %s, want close to %s", name, longest, tc.limit)
		}
	}
}

func TestStaggerDelaysRelayOnlyToNewLeaderThatMayBeBusy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const interval, stagger = 400 * time.Millisecond, 500 * time.Millisecond
		for leader, want := range map[sup.NodeName]time.Duration{"n1": interval / 4, "n3": interval/4 + stagger, "n4": interval / 4} {
			plan := newDialPlan("n1", func(float64) time.Duration { return stagger })
			plan.failed(attempt{route: route{to: "n3"}, err: &net.OpError{Op: "read", Err: syscall.ECONNRESET}}, "a1", interval)
			plan.failed(attempt{route: route{to: "n4"}, err: &net.OpError{Op: "dial", Err: syscall.EHOSTUNREACH}}, "a1", interval)
			plan.failed(attempt{route: route{to: "n2"}, err: &rpc.NotLeader{Leader: leader, Relays: true}}, "a1", interval)
			if got := time.Until(plan.next[route{to: leader, via: "n2"}]); got != want {
				t.Errorf("the relay to %s is dialed after %s, want %s", leader, got, want)
			}
		}
	})
}

// Every further attempt would cost the new leader of a large cluster another TLS handshake.
func TestL7StaggeredAgentDialsBusySuccessorOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := virtual.NewNetwork()
		var servers []peers.Server
		for _, name := range []sup.NodeName{"n1", "n2", "n3"} {
			network.Start(string(name)) // it finishes no handshake
			servers = append(servers, peers.Server{Name: name, Addr: string(name)})
		}
		var dials atomic.Int32
		host := network.Start("a1")
		port, err := rpc.Open(rpc.Config{Node: "a1", Listener: host, Insecure: true, Dial: func(ctx context.Context, kind, addr string) (net.Conn, error) {
			dials.Add(1)
			return host.Dial(ctx, kind, addr)
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer port.Close()
		terms := fsm.Lease{TTL: int64(3 * time.Second), H: int64(500 * time.Millisecond)}
		client := peers.NewClient("a1", port, peers.NewBook(servers, nil), terms)
		client.Stagger.Store(terms.TTL / 6)
		r := New(agentRole{}, client, nil, hclog.NewNullLogger())
		r.leaseEnd.Store(new(time.Now().Add(2 * time.Second)))
		ctx, cancel := context.WithTimeout(t.Context(), 1200*time.Millisecond)
		defer cancel()
		go r.search(ctx, "n2", func() {})

		time.Sleep(time.Second)
		early := dials.Load()
		if time.Sleep(time.Second); early != 1 || dials.Load() != 4 {
			t.Errorf("%d dials in the first half of the lease and %d in all, want 1 and then one to each server", early, dials.Load())
		}
	})
}
