package node

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// The procedure under "Repair damaged data" in docs/operating/recovery.md.
func TestRecoverBeforeEntryThatPanics(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a server")
	}
	t.Parallel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(WithLeaderTimeout(t.Context(), await.Timeout), await.Timeout)
	defer cancel()
	addr := machine.Addr()
	cfg := Config{
		Name: "n1", DataDir: filepath.Join(t.TempDir(), "n1"), Servers: []Server{{Name: "n1", Addr: addr}},
		RPC: RPCConfig{Listen: addr}, Exec: ExecConfig{Enabled: true, Allow: []string{"/**"}},
	}
	n, err := Start(ctx, cfg)
	must(n, err)
	defer n.Close()
	await.True(t, "n1 is ready", func() bool { return n.Ready().Ready })
	sleep := sup.Args(map[string]any{"command": "/bin/sleep", "args": []string{"1000"}})
	must(n.StartSupervisor(ctx, sup.Spec{Name: "pool", Children: []sup.ChildSpec{{ID: "w", Behavior: "exec", Args: sleep}}}))
	must(nil, n.PutCheckpoint(ctx, n.Ref("pool", "w"), []byte("42")))
	term := n.server().replica.Raft.CurrentTerm()
	must(nil, n.Close())

	// The entry stops the supervisor before it panics, so applying a part of it would show.
	disk, err := store.Open(store.Options{Dir: n.id.RaftDir(), Fatal: func(err error) { t.Error(err) }})
	must(disk, err)
	last, err := disk.Log().LastIndex()
	must(last, err)
	data, err := fsm.Encode(fsm.Entry{Commands: []fsm.Command{{StopSupervisor: &fsm.StopSupervisor{Name: "pool"}}, {}}}, format.Version)
	must(data, err)
	must(nil, disk.Log().StoreLog(&raft.Log{Index: last + 1, Term: term, Data: data}))
	must(nil, disk.Close())

	_, err = prepareRecovery(ctx, backend.RecoveryOptions{Dir: cfg.DataDir})
	if err == nil || !strings.Contains(err.Error(), "StopSupervisor pool") || !strings.Contains(err.Error(), fmt.Sprint("--before ", last+1)) {
		t.Fatalf("recovery of the whole log: %v", err)
	}
	plan, err := prepareRecovery(ctx, backend.RecoveryOptions{Dir: cfg.DataDir, Before: last + 1})
	must(plan, err)
	must(plan.Commit(time.Now()))
	must(nil, plan.Close())
	n, err = Start(ctx, cfg)
	must(n, err)
	defer n.Close()
	await.True(t, "n1 is ready again", func() bool { return n.Ready().Ready })
	if state, _, err := n.Checkpoint(ctx, n.Ref("pool", "w")); string(state) != "42" {
		t.Errorf("checkpoint = %q, %v", state, err)
	}
	n.server().replica.FSM.View(func(s *fsm.State) {
		if status := s.Supervisor("pool").Status; status != sup.StatusRunning {
			t.Errorf("the supervisor is %s", status)
		}
	})
}
