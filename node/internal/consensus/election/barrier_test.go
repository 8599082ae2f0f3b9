package election

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/await"
)

// newOnlyServer returns the Manager of a new cluster of one. It leads nothing until Run is called.
func newOnlyServer(t *testing.T, cfg Config) *Manager {
	t.Helper()
	log := hclog.NewNullLogger()
	port, err := rpc.Open(rpc.Config{Node: "n1", Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { port.Close() })
	r, err := replica.Open(t.TempDir(), log, func(err error) { t.Error(err) }, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.Stop()
		r.Store.Close()
	})
	err = r.Start(replica.Options{
		Port: port, Timeout: 30 * time.Millisecond, Created: func() error { return nil }, OnCommit: func(time.Duration, int, error) {},
		Bootstrap: &raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}},
		Peers: rpc.Peers[raft.ServerAddress]{
			Own: "n1", Where: func(raft.ServerAddress) []string { return nil }, Known: func(raft.ServerAddress) bool { return true },
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return New(peers.NewClient("n1", port, peers.NewBook(nil, nil), cfg.Settings.Lease()), r, log, cfg)
}

// A leader whose state lacks the entries of earlier terms would grant leases to sessions that have ended.
func TestLeadershipBeginsAfterBarrierIsApplied(t *testing.T) {
	t.Parallel()
	leading := make(chan struct{})
	m := newOnlyServer(t, Config{
		Clock:           clock.NewTimed(),
		Settings:        fsm.Settings{HeartbeatInterval: int64(time.Second), LeaseTTL: int64(time.Minute), FastFailover: "off", EventHistory: fsm.MinEventHistory},
		BeforeBootstrap: func(context.Context) {},
		WhileLeader:     func(context.Context, *Leadership) { close(leading) },
	})
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	// A watcher keeps the apply from finishing. Holding the state's lock could block the leader before it proposes.
	applying, finish := context.WithCancel(t.Context())
	defer finish()
	r := m.replica
	r.FSM.OnApplied(func(fsm.Applied) { <-applying.Done() })
	tasks.Go(func() { r.Run(t.Context()) })
	tasks.Go(func() { m.Run(t.Context()) })
	await.True(t, "the barrier commits", func() bool { return r.HasCommands() && r.Raft.CommitIndex() == r.Raft.LastIndex() })
	select {
	case <-leading:
		t.Error("the server leads before it has applied its barrier")
	case <-time.After(200 * time.Millisecond):
	}
	finish()
	await.True(t, "the server leads", func() bool { return m.Leadership() != nil })
}
