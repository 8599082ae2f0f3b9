package routing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/virtual"
)

// The checks and handshakes of 1,000 subscribers would starve an election.
func TestAgentOfALargeClusterKeepsItsReadSourceInAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLargeClusterAgent(t, virtual.NewNetwork())
		r.source.name, r.source.leader = "n2", "n1"
		r.replacedAt.Store(new(time.Now()))
		for _, leader := range []sup.NodeName{"", "n2", "n1"} {
			r.connection.Swap(newConnection(leader)).end()
			source := r.ReadSource(t.Context()) // no server would answer a check
			if source.Name != "n2" || source.Connected.Done() != nil {
				t.Errorf("with the leader %q, the source is %+v", leader, source)
			}
		}
	})
}

// A new leader would otherwise send all of its readers to the followers at once, each with a handshake.
func TestAgentsOfALargeClusterLeaveTheLeaderGradually(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := virtual.NewNetwork()
		for _, name := range []sup.NodeName{"n1", "n2"} {
			openVirtualPort(t, network, name).Handle(peers.MethodWho, func(context.Context, sup.NodeName, []byte) (any, error) {
				return peers.WhoReply{Leader: "n1"}, nil
			})
		}
		r := newLargeClusterAgent(t, network)
		r.connection.Swap(newConnection("n1")).end()
		const checks = 400
		left := 0
		for range checks {
			r.source.name, r.source.checkedAt = "n1", time.Time{}
			if r.ReadSource(t.Context()).Name == "n2" {
				left++
			}
		}
		if left == 0 || left > checks/3 {
			t.Errorf("%d of %d checks have chosen the follower, want about %d", left, checks, checks/checksAtLeader)
		}
	})
}

// The read must have time left to ask the servers that still answer.
func TestAgentWithoutALeaderWaitsForNoSilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := virtual.NewNetwork()
		network.Start("n1") // it finishes no handshake
		r, began := newLargeClusterAgent(t, network), time.Now()
		if source := r.QuickReadSource(t.Context()); source.Name != "" || time.Since(began) > 0 {
			t.Errorf("got %+v after %s", source, time.Since(began))
		}
	})
}
