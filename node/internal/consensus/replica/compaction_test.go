package replica

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// startSingle runs a one-server Raft cluster without a node.
func startSingle(t *testing.T) *Replica {
	t.Helper()
	if testing.Short() {
		t.Skip("runs Raft on disk")
	}
	port, err := rpc.Open(rpc.Config{Node: "n1", Listen: machine.Addr()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { port.Close() })
	r, err := Open(t.TempDir(), hclog.NewNullLogger(), func(err error) { t.Error(err) }, nil, nil)
	if err == nil {
		err = r.Start(Options{
			Port: port, Peers: rpc.Peers[raft.ServerAddress]{Own: "n1"}, Timeout: 20 * time.Millisecond,
			Bootstrap: &raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}},
			Created:   func() error { return nil }, OnCommit: func(time.Duration, int, error) {},
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { r.Run(t.Context()) })
	t.Cleanup(func() {
		r.Stop()
		wg.Wait()
		r.Store.Close()
	})
	<-r.LeaderCh()
	return r
}

func commit(t *testing.T, r *Replica, c fsm.Command) {
	t.Helper()
	b, err := fsm.Encode(fsm.Entry{Commands: []fsm.Command{c}}, format.Version)
	if err == nil {
		_, err = r.Propose(b).Wait(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// filler takes up space in the log but not in the state.
func filler(data []byte) fsm.Command { return fsm.Command{Checkpoint: &fsm.Checkpoint{State: data}} }

func incompressible(size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func inLog(r *Replica, index uint64) bool {
	first, _ := r.Store.Log().FirstIndex()
	return first != 0 && first <= index
}

func TestLogIsBoundedInBytes(t *testing.T) {
	t.Parallel()
	r := startSingle(t)
	r.usage.compacted(logSpan{}, snapshotBytes) // the highest limit that jitter allows
	const entry = 1 << 20
	for range snapshotBytes / entry {
		commit(t, r, filler(incompressible(entry)))
	}
	last := r.Raft.LastIndex()
	await.True(t, "the log is truncated", func() bool { return !inLog(r, last-snapshotBytes/2/entry) })
	if !inLog(r, last-snapshotBytes/4/entry) {
		t.Error("too few entries were kept for lagging followers")
	}
}

func TestSnapshotSchedule(t *testing.T) {
	u := newLogUsage()
	u.add(slices.Repeat([]*raft.Log{{Data: []byte("x")}}, snapshotEntries))
	span, trailing, due := u.plan(true)
	if !due || trailing != trailingEntries {
		t.Errorf("small entries: due %t, trailing %d", due, trailing)
	}
	u.compacted(span, 100<<20)
	large := []*raft.Log{{Data: make([]byte, 1<<20)}}
	for mib := 1; mib <= 100; mib++ {
		u.add(large)
		_, _, busy := u.plan(true)
		u.add(slices.Repeat([]*raft.Log{{Data: []byte("x")}}, quietEntries))
		_, _, urgent := u.plan(false)
		if _, _, quiet := u.plan(true); urgent != (mib == 100) || busy != urgent || quiet != (mib > 12) {
			t.Fatalf("%d MiB after a snapshot of 100 MiB: due now %t, at the next interval %t, or if quiet %t", mib, urgent, busy, quiet)
		}
	}
}

// Otherwise a restarted server takes a snapshot of a large state while it is still replaying the log.
func TestSnapshotScheduleSurvivesRestart(t *testing.T) {
	t.Parallel()
	dir, fatal := t.TempDir(), func(err error) { t.Error(err) }
	st, err := store.Open(store.Options{Dir: dir, Logger: hclog.NewNullLogger(), Fatal: fatal})
	if err != nil {
		t.Fatal(err)
	}
	sink, err := st.Snapshots().Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = sink.Write(make([]byte, snapshotBytes+1))
	if err := errors.Join(err, sink.Close(), st.Close()); err != nil {
		t.Fatal(err)
	}
	r, err := Open(dir, hclog.NewNullLogger(), fatal, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Store.Close()
	if r.usage.limit != snapshotBytes+1 {
		t.Errorf("the next snapshot is due after %d bytes, want the last one's size, %d", r.usage.limit, snapshotBytes+1)
	}
}

func TestNewServersSnapshotAtDifferentEntries(t *testing.T) {
	t.Parallel()
	limits := map[int64]bool{}
	for range 3 {
		r, err := Open(t.TempDir(), hclog.NewNullLogger(), func(err error) { t.Error(err) }, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Store.Close()
		limits[r.usage.limit] = true
	}
	if len(limits) == 1 {
		t.Errorf("all servers take their first snapshot after the same number of bytes: %v", limits)
	}
}

func TestDamagedEntryIsReplacedBySnapshot(t *testing.T) {
	t.Parallel()
	r := startSingle(t)
	commit(t, r, filler([]byte("MARKER")))
	index := r.Raft.LastIndex()
	commit(t, r, filler(incompressible(store.CachedBytes))) // evicts the cache
	db, err := os.OpenFile(store.Path(r.dir), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	b, err := io.ReadAll(db)
	for at := bytes.LastIndex(b, []byte("MARKER")); at >= 0 && err == nil; at = bytes.LastIndex(b[:at], []byte("MARKER")) {
		_, err = db.WriteAt([]byte("L"), int64(at))
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Store.Log().GetLog(index, new(raft.Log)); err == nil || r.Corruptions() != 1 {
		t.Fatalf("GetLog = %v with %d corruptions", err, r.Corruptions())
	}
	await.True(t, "the entry is dropped", func() bool { return !inLog(r, index) })
	commit(t, r, filler(nil))
}

func TestLogIsKeptWhileSnapshotWouldNotLoad(t *testing.T) {
	t.Parallel()
	r := startSingle(t)
	spec := sup.Spec{Name: "pool", Children: []sup.ChildSpec{{ID: "w", Behavior: "job"}}}
	commit(t, r, fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec.WithDefaults()}})
	var record *fsm.Supervisor
	r.FSM.View(func(s *fsm.State) { record = s.Supervisor("pool") })
	next := record.NextOrder
	record.NextOrder = 0 // violates C4, as a bug in Apply might
	if _, err := r.snapshot(t.Context(), 0, r.busy.Pacer); err == nil || r.Store.SnapshotError() == nil || !inLog(r, 1) {
		t.Fatalf("snapshot = %v, SnapshotError = %v, log kept: %t", err, r.Store.SnapshotError(), inLog(r, 1))
	}
	if left, _ := os.ReadDir(filepath.Join(r.dir, "snapshots")); len(left) > 0 {
		t.Errorf("the rejected snapshot is still on disk: %v", left)
	}
	record.NextOrder = next
	if _, err := r.snapshot(t.Context(), 0, r.busy.Pacer); err != nil || r.Store.SnapshotError() != nil || inLog(r, 1) {
		t.Errorf("valid again: snapshot = %v, SnapshotError = %v, log kept: %t", err, r.Store.SnapshotError(), inLog(r, 1))
	}
}

func TestDigestsDoNotDependOnBatching(t *testing.T) {
	var logs []*raft.Log
	for i := range uint64(3 * digestStride) {
		b, _ := fsm.Encode(fsm.Entry{Clock: int64(i) * int64(digestPeriod) / 100, Commands: []fsm.Command{{Tick: &fsm.Tick{}}}}, 1)
		logs = append(logs, &raft.Log{Index: i + 1, Data: b})
	}
	sums := map[uint64]bool{}
	for _, size := range []int{1, 7, len(logs)} {
		a := &applier{FSM: fsm.Options{}.NewFSM(hclog.NewNullLogger(), func(err error) { t.Error(err) }), digester: newDigester()}
		for batch := range slices.Chunk(logs, size) {
			a.applyAndSample(batch)
		}
		c := <-a.digester.queue
		if sums[c.image.Digest()] = true; c.index != 2*digestStride || len(sums) != 1 {
			t.Errorf("batches of %d: captured index %d, %d distinct digests", size, c.index, len(sums))
		}
	}
}
