package routing

import (
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/virtualtime"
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
	virtualtime.Test(t, func(t *testing.T) {
		const interval, stagger = 400 * time.Millisecond, 500 * time.Millisecond
		for leader, want := range map[sup.NodeName]time.Duration{"n1": interval / 4, "n3": interval/4 + stagger, "n4": interval / 4} {
			plan := newDialPlan("n1", stagger)
			plan.failed(attempt{route: route{to: "n3"}, err: &net.OpError{Op: "read", Err: syscall.ECONNRESET}}, "a1", interval)
			plan.failed(attempt{route: route{to: "n4"}, err: &net.OpError{Op: "dial", Err: syscall.EHOSTUNREACH}}, "a1", interval)
			plan.failed(attempt{route: route{to: "n2"}, err: &rpc.NotLeader{Leader: leader, Relays: true}}, "a1", interval)
			if got := time.Until(plan.next[route{to: leader, via: "n2"}]); got != want {
				t.Errorf("the relay to %s is dialed after %s, want %s", leader, got, want)
			}
		}
	})
}
