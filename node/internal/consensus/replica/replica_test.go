package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// A newly started server knows only its own entries, so applying them all does not mean that it has
// caught up.
func TestServerLagsUntilItKnowsOfItsOwnRegistration(t *testing.T) {
	t.Parallel()
	r := &Replica{id: "n1", FSM: fsm.Options{}.NewFSM(hclog.NewNullLogger(), func(err error) { t.Error(err) })}
	index := uint64(0)
	apply := func(c fsm.Command) {
		t.Helper()
		index++
		b, err := fsm.Encode(fsm.Entry{Clock: int64(index), Term: 2, Commands: []fsm.Command{c}}, 1)
		if err != nil {
			t.Fatal(err)
		}
		r.FSM.ApplyBatch([]*raft.Log{{Index: index, Term: 2, Type: raft.LogCommand, Data: b}})
	}
	register := func(replaces sup.Session) sup.Session {
		t.Helper()
		apply(fsm.Command{Register: &fsm.Register{Level: format.Version, Node: "n1", ID: "id", Addr: "127.0.0.1:7101", Voter: true, Replaces: replaces}})
		var own sup.Session
		r.FSM.View(func(s *fsm.State) { own = s.Node("n1").Session })
		return own
	}
	if r.LacksSession(sup.Session{}) {
		t.Error("a missing session should be reported as a missing lease, not as lag")
	}
	if !r.LacksSession(sup.Session{Gen: 1, Seq: 1}) {
		t.Error("an empty replica is not reported as lagging")
	}
	apply(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Settings: fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9, FastFailover: "off", EventHistory: 1 << 20}}})
	before := register(sup.Session{})
	if r.LacksSession(before) {
		t.Error("an up-to-date replica is reported as lagging")
	}
	now := sup.Session{Gen: before.Gen, Seq: before.Seq + 1}
	if !r.LacksSession(now) {
		t.Error("a replica that knows only its previous session is not reported as lagging")
	}
	if got := register(before); got != now || r.LacksSession(now) {
		t.Errorf("session %s: an up-to-date replica is reported as lagging: %v", got, r.LacksSession(now))
	}
}

// B6: a server that is removed while it leads continues as an agent. By default Raft would shut down.
func TestRaftOutlivesItsRemoval(t *testing.T) {
	t.Parallel()
	if raftConfig(time.Second, nil, nil).ShutdownOnRemove {
		t.Error("Raft shuts down when its server is removed")
	}
}

// A batch that times out is retried forever, so a lagging server would never catch up.
func TestCatchUpBatchFitsSlowLink(t *testing.T) {
	t.Parallel()
	const largest, perSecond = 1 << 20, 4 << 20 // a request, a link
	got := raftConfig(time.Second, nil, nil)
	if takes := time.Duration(got.MaxAppendEntries) * largest * time.Second / perSecond; takes > IOTimeout {
		t.Errorf("%d entries take %v, within %v", got.MaxAppendEntries, takes, IOTimeout)
	}
}

// B4: a node that runs Raft registers as a server's new disk, and is permanently rejected if the
// state knows only the previous one.
func TestReplacementStartsRaftAfterStateListsIt(t *testing.T) {
	t.Parallel()
	former, joins := raft.Server{ID: "n3/former", Suffrage: raft.Voter}, raft.Server{ID: "n3/new", Suffrage: raft.Nonvoter}
	for why, told := range map[string][]fsm.Server{"just upgraded, no servers recorded": nil, "only the previous disk is recorded": ServerList([]raft.Server{former})} {
		if ids := admitted(told, []raft.Server{former, joins}); !slices.Equal(ids, []raft.ServerID{former.ID}) {
			t.Errorf("%s: %v", why, ids)
		}
	}
}
