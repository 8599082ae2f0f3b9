package replica

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/test/await"
)

func TestVoterReportsSavedTermUntilItWithdraws(t *testing.T) {
	t.Parallel()
	net := newTestNetwork()
	image := diskImage{servers: leaderAndNonvoter, snapshots: []store.Position{sentSnapshot}, first: 41, last: 45, term: 3}
	n2, _ := net.start(t, "n2", image.write(t), nil)
	n1, _ := net.start(t, "n1", image.write(t), nil)
	awaitSameLog(t, n1, n2)
	elected := n1.Raft.CurrentTerm() // on a slow disk, the first election can time out
	await.True(t, "n2 reports the leader's term", func() bool {
		term, err := n1.Term(nil, "n2")
		return err == nil && term == elected
	})
	if q, err := n1.Quorum(); err != nil || q.Term != elected || q.Self != "n1" || len(q.Servers) != 2 {
		t.Errorf("Quorum returned %+v, %v", q, err)
	}
	if got := n1.Committed(); got != 45 {
		t.Errorf("the last committed command is %d, want 45: later entries are no commands", got)
	}
	await.True(t, "a follower's question leaves the leader in place", func() bool {
		_, err := n2.Term(nil, "n1")
		return err == nil
	})
	if n1.Raft.State() != raft.Leader || n1.Raft.CurrentTerm() != elected {
		t.Errorf("n1 is %s in term %d", n1.Raft.State(), n1.Raft.CurrentTerm())
	}
	n2.Withdraw()
	if _, err := n1.Term(nil, "n2"); err == nil {
		t.Error("a server that has withdrawn still answers")
	}
	if _, err := n2.Quorum(); err == nil {
		t.Error("a server that has withdrawn may still grant leases")
	}
}
