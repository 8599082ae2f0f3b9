package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// n3 and n4 do not vote yet, and n3 runs a keep command.
func TestRecoveryRequiresJoiningServerWithKeepCommands(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	r := &offlineRecovery{fsm: fsm.Options{}.NewFSM(hclog.NewNullLogger(), check)}
	apply := func(c fsm.Command, placements ...fsm.Placement) {
		data, err := fsm.Encode(fsm.Entry{Commands: []fsm.Command{c}, Placements: placements}, format.Version)
		check(err)
		r.fsm.Apply(&raft.Log{Index: r.fsm.Index() + 1, Data: data})
	}
	apply(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}})
	var conf raft.Configuration
	for n, suffrage := range map[string]raft.ServerSuffrage{"n1": raft.Voter, "n2": raft.Voter, "n3": raft.Nonvoter, "n4": raft.Nonvoter} {
		conf.Servers = append(conf.Servers, raft.Server{ID: raft.ServerID(n), Address: raft.ServerAddress(n), Suffrage: suffrage})
		apply(fsm.Command{Register: &fsm.Register{Node: sup.NodeName(n), ID: n, Voter: true, Behaviors: []string{"exec"}, Level: format.Version}})
	}
	spec := sup.Spec{Name: "app", Children: []sup.ChildSpec{{ID: "db", Behavior: "exec", OnDisconnect: sup.DisconnectKeep}}}
	db := fsm.Placement{Key: sup.Key{Supervisor: "app", Child: "db"}, Node: "n3"}
	r.fsm.View(func(s *fsm.State) { db.Session = s.Node("n3").Session })
	apply(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec.WithDefaults()}}, db)

	dir := t.TempDir()
	id, err := identity.Open(t.Context(), identity.Options{Dir: dir, Name: "n1"})
	check(err)
	st, err := r.open(id.RaftDir())
	check(err)
	check(errors.Join(st.Stable().SetUint64([]byte("CurrentTerm"), 1), r.snapshot(st, r.fsm.Index(), 1, conf),
		st.Close(), id.RaftCreated(), id.Close()))

	_, err = prepareRecovery(t.Context(), backend.RecoveryOptions{Dir: dir, Lost: []sup.NodeName{"n2"}})
	if err == nil || !strings.Contains(err.Error(), "n2,n3:") {
		t.Fatalf("recovery without n3: %v", err)
	}
	r, err = prepareRecovery(t.Context(), backend.RecoveryOptions{Dir: dir, Lost: []sup.NodeName{"n2", "n3"}})
	check(err)
	check(r.Close())
}
