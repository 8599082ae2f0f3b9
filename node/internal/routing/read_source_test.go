package routing

import (
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/virtual"
	"github.com/supnode/supnode/test/virtualtime"
)

// The checks and handshakes of 1,000 subscribers would starve an election.
func TestAgentOfALargeClusterKeepsItsReadSourceInAnElection(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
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
