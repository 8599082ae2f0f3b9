package node

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/datadir/store"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// The procedure under "Repair damaged data" in docs/operating/recovery.md, on a snapshot that no longer loads.
func TestInvalidStateIsReportedAndSalvaged(t *testing.T) {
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
	sleep := []json.RawMessage{[]byte(`{"command": "/bin/sleep", "args": ["1000"]}`)}
	must(n.StartSupervisor(ctx, sup.Spec{Name: "pool", Children: []sup.ChildSpec{{ID: "w", Behavior: "exec", Args: sleep}}}))
	must(nil, n.PutName(ctx, "worker", n.Ref("pool", "w")))
	must(nil, n.PutCheckpoint(ctx, n.Ref("pool", "w"), []byte("42")))

	r := n.server().replica
	r.FSM.View(func(s *fsm.State) { s.Supervisor("pool").NextOrder = 0 }) // violates C4
	if r.Raft.Snapshot().Error() == nil {
		t.Fatal("the invalid snapshot was accepted")
	}
	if checks := n.Ready().Checks; !slices.ContainsFunc(checks, func(c Check) bool { return c.Name == "snapshot" && !c.OK }) {
		t.Errorf("not reported: %+v", checks)
	}
	must(nil, n.Close())

	// Store the snapshot unverified, as earlier releases did.
	disk, err := store.Open(store.Options{Dir: n.id.RaftDir(), Fatal: func(err error) { t.Error(err) }})
	must(disk, err)
	must(nil, (&offlineRecovery{fsm: r.FSM}).snapshot(disk, r.FSM.Index(), r.Raft.CurrentTerm(), raft.Configuration{Servers: r.Configuration()}))
	must(nil, disk.Close())
	if _, err := Start(ctx, cfg); err == nil || !strings.Contains(err.Error(), "--salvage") {
		t.Fatalf("start with the invalid snapshot: %v", err)
	}

	plan, err := prepareRecovery(ctx, backend.RecoveryOptions{Dir: cfg.DataDir, Salvage: true})
	must(plan, err)
	must(plan.Commit(time.Now()))
	must(nil, plan.Close())
	n, err = Start(ctx, cfg)
	must(n, err)
	defer n.Close()
	await.True(t, "n1 is ready again", func() bool { return n.Ready().Ready })
	ref, err := n.Named(ctx, "worker")
	must(ref, err)
	if state, _, err := n.Checkpoint(ctx, ref); string(state) != "42" {
		t.Errorf("checkpoint = %q, %v", state, err)
	}
	must(nil, n.server().replica.Raft.Snapshot().Error())
}
