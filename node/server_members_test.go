package node

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/consensus/membership"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestCommandsWaitForMembershipChanges(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	n := startAlone(ctx, t, machine.Addrs(1)[0])
	for name, cmd := range map[string]fsm.Command{
		"upgrade":      {Upgrade: &fsm.Upgrade{Version: format.Version}},
		"settings":     {Set: &fsm.Set{FastFailover: "off"}},
		"node removal": {ForgetNode: &fsm.ForgetNode{Node: "a1"}},
	} {
		done := make(chan error, 1)
		err := n.server().members.Exclusive(ctx, func() error {
			go func() {
				_, err := n.do(ctx, cmd, "")
				done <- err
			}()
			for range 10 { // other commands overtake it
				if _, err := n.do(ctx, fsm.Command{Drain: &fsm.Drain{Node: "n1", Undo: true}}, ""); err != nil {
					return err
				}
			}
			if len(done) > 0 {
				t.Errorf("%s completed during a membership change", name)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		err = <-done
		if p, ok := errors.AsType[*sup.Problem](err); err != nil && (!ok || p.Code != sup.CodeNodeNotFound) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A joining server receives the log before it registers and reveals its version.
func TestJoiningServerBlocksUpgrade(t *testing.T) {
	t.Parallel()
	n := startAlone(t.Context(), t, machine.Addrs(1)[0])
	if err := n.server().replica.Raft.AddNonvoter("a1/disk", "a1/disk", 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	err := n.Upgrade(t.Context())
	if p, ok := errors.AsType[*sup.Problem](err); !ok || p.Code != sup.CodeOlderNodes || p.Node != "a1" {
		t.Errorf("got %v, want older_nodes for a1", err)
	}
}

func TestReaddedServerDoesNotRetire(t *testing.T) {
	if testing.Short() {
		t.Skip("adds a server twice")
	}
	t.Parallel()
	addrs := machine.Addrs(2)
	ctx, cancel := context.WithTimeout(WithLeaderTimeout(t.Context(), await.Timeout), 2*await.Timeout)
	defer cancel()
	n := startAlone(ctx, t, addrs[0])
	a, err := Start(ctx, Config{Name: "a1", DataDir: filepath.Join(t.TempDir(), "a1"), Servers: n.cfg.Servers, RPC: RPCConfig{Listen: addrs[1]}})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	add := func() {
		t.Helper()
		if err := n.changeMembership(ctx, membership.Change{Add: "a1"}); err != nil {
			t.Fatal(err)
		}
		await.True(t, "a1 votes", func() bool { return slices.Contains(n.server().replica.Voters(), "a1") })
	}
	add()
	s := a.server()
	await.True(t, "a1 is removed", func() bool { return n.RemoveServer(ctx, "a1") == nil })
	lastIndex := s.replica.Raft.LastIndex() // maybeRetire learns of the removal here, and is then delayed
	add()
	if err := s.retire(lastIndex); err != nil || a.server() == nil {
		t.Fatalf("a voter retired (error %v)", err)
	}
	if _, err := n.Nodes(ctx); err != nil {
		t.Errorf("the cluster has no quorum: %v", err)
	}
}
