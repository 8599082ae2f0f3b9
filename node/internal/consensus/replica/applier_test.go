package replica

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/test/await"
)

// An entry is known to be committed while those before it are still being applied, and a snapshot
// contains the index that Raft expects.
func TestF2CommitsAreKnownBeforeTheyAreApplied(t *testing.T) {
	t.Parallel()
	f := fsm.Options{}.NewFSM(hclog.NewNullLogger(), func(err error) { t.Error(err) })
	a := newApplier(f, newLogUsage(), newDigester())
	defer a.close()
	tick := func(index uint64) *raft.Log {
		b, err := fsm.Encode(fsm.Entry{Clock: int64(index), Commands: []fsm.Command{{Tick: &fsm.Tick{}}}}, 1)
		if err != nil {
			t.Fatal(err)
		}
		return &raft.Log{Index: index, Term: 7, Type: raft.LogCommand, Data: b}
	}
	var first, second *unapplied
	var snap raft.FSMSnapshot
	f.View(func(s *fsm.State) { // nothing is applied meanwhile
		first, second = a.Apply(tick(1)).(*unapplied), a.Apply(tick(2)).(*unapplied)
		var err error
		if snap, err = a.Snapshot(); err != nil {
			t.Fatal(err)
		}
		a.Apply(tick(3))
		if second.term != 7 || s.Index() != 0 {
			t.Errorf("term %d, index %d", second.term, s.Index())
		}
	})
	for i, u := range []*unapplied{first, second} {
		<-u.ready
		if got := u.result.(fsm.Applied).Index; got != uint64(i+1) {
			t.Errorf("entry %d was applied as %d", i+1, got)
		}
	}
	if err := f.WaitIndex(context.Background(), 3); err != nil {
		t.Fatal(err)
	}
	sink := &memorySink{}
	if err := snap.Persist(sink); err != nil {
		t.Fatal(err)
	}
	snap.Release()
	if err := a.Restore(io.NopCloser(&sink.Buffer)); err != nil {
		t.Fatal(err)
	}
	if got := f.Index(); got != 2 {
		t.Errorf("the snapshot is of entry %d", got)
	}
}

type memorySink struct{ bytes.Buffer }

func (*memorySink) ID() string { return "memory" }

func (*memorySink) Cancel() error { return nil }

func (*memorySink) Close() error { return nil }

// Raft leaves futures unresolved at shutdown. Callers must not block on them forever.
func TestFuturesEndWithRaft(t *testing.T) {
	t.Parallel()
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "n1", hclog.NewNullLogger()
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
	log, snaps := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	addr, trans := raft.NewInmemTransport("")
	if err := raft.BootstrapCluster(conf, log, log, snaps, trans, raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: addr}}}); err != nil {
		t.Fatal(err)
	}
	f := slowMachine{entered: make(chan struct{}), leave: make(chan struct{})}
	r, err := raft.NewRaft(conf, f, log, log, snaps, trans)
	if err != nil {
		t.Fatal(err)
	}
	<-r.LeaderCh()
	stopped, all := make(chan struct{}), []*future{newFuture(r.Apply([]byte("x"), 0), nil)}
	<-f.entered
	for i := range 50 { // each is committed by itself, and waits for the first to be applied
		all = append(all, newFuture(r.Apply([]byte("x"), 0), stopped))
		await.True(t, "it is committed", func() bool { return r.AppliedIndex() >= uint64(i+4) })
	}
	ended := r.Shutdown()
	close(f.leave)
	if err := ended.Error(); err != nil {
		t.Fatal(err)
	}
	close(stopped)
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	for _, one := range all {
		if err := one.awaitCommit(ctx); err != nil && !errors.Is(err, raft.ErrRaftShutdown) {
			t.Error(err)
		}
	}
}

// slowMachine blocks in its first apply until released.
type slowMachine struct {
	raft.FSM
	entered, leave chan struct{}
}

func (m slowMachine) Apply(*raft.Log) any {
	select {
	case <-m.leave:
	default:
		close(m.entered)
		<-m.leave
	}
	return &unapplied{}
}
