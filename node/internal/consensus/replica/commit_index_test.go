package replica

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/test/await"
)

// A follower may already have shown a client what the leader has committed but not yet applied (R1).
func TestCommittedIncludesUnappliedCommands(t *testing.T) {
	t.Parallel()
	n1, _ := newTestNetwork().start(t, "n1", diskImage{servers: leaderAndNonvoter[:1], first: 1, last: 5, term: 2}.write(t), nil)
	await.True(t, "n1 applies its log", func() bool { return n1.Raft.State() == raft.Leader && n1.FSM.Index() == 5 })
	resume := make(chan struct{})
	defer close(resume)
	n1.applier.work <- func() { <-resume }

	tick, err := fsm.Encode(fsm.Entry{Commands: []fsm.Command{{Tick: &fsm.Tick{}}}}, format.Version)
	must(t, err)
	command := n1.Raft.Apply(tick, 0)
	must(t, command.Error())
	must(t, n1.Raft.Barrier(0).Error()) // a later entry that is no command
	if got := n1.Committed(); got != command.Index() || n1.FSM.Index() != 5 {
		t.Errorf("Committed returns %d while %d is applied, want %d", got, n1.FSM.Index(), command.Index())
	}
}

// The follower's entries 6 to 10 are from a deposed leader. The new leader has committed others at
// those indexes, but its request shows only that the logs match up to 5.
func TestFollowerCommitsOnlyWhatARequestHasMatched(t *testing.T) {
	t.Parallel()
	servers := []raft.Server{{ID: "n1", Address: "n1", Suffrage: raft.Nonvoter}, leaderAndNonvoter[1], threeVoters[2]} // no elections
	net, image := newTestNetwork(), diskImage{servers: servers, first: 1, last: 10, term: 2}
	n1, _ := net.start(t, "n1", image.write(t), nil)
	n2, _ := net.start(t, "n2", image.write(t), nil)
	req := &raft.AppendEntriesRequest{RPCHeader: n1.header(), Term: 3, PrevLogEntry: 5, PrevLogTerm: 2, LeaderCommitIndex: 10}
	var resp raft.AppendEntriesResponse
	must(t, n1.trans.AppendEntries("n2", "n2", req, &resp))
	if got := n2.Raft.CommitIndex(); !resp.Success || got != 5 {
		t.Errorf("the follower has committed up to %d, want 5; it answered %+v", got, resp)
	}
}
