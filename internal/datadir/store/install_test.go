package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// server is a Raft server whose log lies on disk. Connections are made in memory.
type server struct {
	dir    string
	trans  *raft.InmemTransport
	store  *store.Store
	raft   *raft.Raft
	fsm    *count
	deaths fatalRecorder
}

// start starts a server of the three, and connects it with those that run. see is how Raft sees the log; nil = as it is.
func (s *server) start(t *testing.T, id raft.ServerID, running map[raft.ServerID]*server, see func(raft.LogStore) raft.LogStore, wrap func(store.Log) store.Log) {
	t.Helper()
	var err error
	if s.store, err = store.Open(store.Options{Dir: s.dir, Fatal: s.deaths.fatal, Wrap: wrap}); err != nil {
		t.Fatalf("%s does not start: %v", id, err)
	}
	log := s.store.Log()
	if see != nil {
		log = see(log)
	}
	_, s.trans = raft.NewInmemTransport(raft.ServerAddress(id))
	for other, o := range running {
		o.trans.Connect(raft.ServerAddress(id), s.trans)
		s.trans.Connect(raft.ServerAddress(other), o.trans)
	}
	running[id] = s
	c := raft.DefaultConfig()
	c.LocalID, c.Logger, c.TrailingLogs, c.SnapshotThreshold = id, hclog.NewNullLogger(), 10, 1<<40
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout, c.CommitTimeout = 100*time.Millisecond, 100*time.Millisecond, 100*time.Millisecond, 5*time.Millisecond
	if has, err := raft.HasExistingState(log, s.store.Stable(), s.store.Snapshots()); err != nil {
		t.Fatal(err)
	} else if !has {
		var all raft.Configuration
		for _, id := range []raft.ServerID{"n1", "n2", "n3"} {
			all.Servers = append(all.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
		}
		if err := raft.BootstrapCluster(c, log, s.store.Stable(), s.store.Snapshots(), s.trans, all); err != nil {
			t.Fatal(err)
		}
	}
	s.fsm = &count{}
	started := make(chan struct{})
	if s.raft, err = raft.NewRaft(c, s.fsm, log, s.store.Terms(started), s.store.Snapshots(), s.trans); err != nil {
		t.Fatal(err)
	}
	close(started)
}

func (s *server) stop(t *testing.T, id raft.ServerID, running map[raft.ServerID]*server) {
	t.Helper()
	delete(running, id)
	for _, o := range running {
		o.trans.Disconnect(raft.ServerAddress(id))
	}
	if err := errors.Join(s.raft.Shutdown().Error(), s.trans.Close(), s.store.Close()); err != nil {
		t.Error(err)
	}
}

// write has the leader append n entries, and returns the last one's index.
func write(t *testing.T, running map[raft.ServerID]*server, n int) (last uint64) {
	t.Helper()
	for n > 0 {
		await.True(t, "a leader", func() bool {
			for _, s := range running {
				if f := s.raft.Apply([]byte("x"), time.Second); s.raft.State() == raft.Leader && f.Error() == nil {
					last = f.Index()
					return true
				}
			}
			return false
		})
		n--
	}
	return last
}

// plain hides that the log must be cleared after an install, as in earlier versions.
type plain struct{ raft.LogStore }

// uncleaned is a log from which nothing can be deleted.
type uncleaned struct{ store.Log }

func (uncleaned) DeleteRange(_, _ uint64) error { return errDisk }

// TestRestartAfterSnapshotInstall: Raft leaves the end of the old log before a gap, and a crash may
// leave all of it.
func TestRestartAfterSnapshotInstall(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	for name, c := range map[string]struct {
		see   func(raft.LogStore) raft.LogStore
		wrap  func(store.Log) store.Log // breaks the clean-up
		clean bool                      // no restart is needed to forget what the snapshot replaced
	}{
		"the log was cleared":                   {clean: true},
		"the log has a gap":                     {see: func(l raft.LogStore) raft.LogStore { return plain{l} }},
		"the process ended before the clean-up": {wrap: func(l store.Log) store.Log { return uncleaned{l} }},
	} {
		t.Run(name, func(t *testing.T) {
			running := map[raft.ServerID]*server{}
			n3 := &server{dir: t.TempDir()}
			for _, id := range []raft.ServerID{"n1", "n2"} {
				s := &server{dir: t.TempDir()}
				s.start(t, id, running, nil, nil)
				defer s.stop(t, id, running)
			}
			n3.start(t, "n3", running, nil, nil)
			before := write(t, running, 30)
			await.True(t, "n3 follows", func() bool { return n3.raft.AppliedIndex() >= before })
			n3.stop(t, "n3", running)

			write(t, running, 60)
			for _, s := range running {
				if err := s.raft.Snapshot().Error(); err != nil {
					t.Fatal(err)
				}
			}
			n3.start(t, "n3", running, c.see, c.wrap)
			await.True(t, "n3 is given a snapshot", func() bool {
				l, err := n3.store.Snapshots().List()
				return n3.deaths.count() > 0 || err == nil && len(l) > 0 && n3.raft.AppliedIndex() >= l[0].Index
			})
			if c.wrap == nil {
				last := write(t, running, 20)
				await.True(t, "n3 makes progress", func() bool { return n3.raft.AppliedIndex() >= last })
				if first, err := n3.store.Log().FirstIndex(); err != nil || (first > before) != c.clean {
					t.Errorf("the log begins at %d, %v; before the snapshot it ended at %d", first, err, before)
				}
			}
			n3.stop(t, "n3", running)

			if all, err := store.ReadLog(n3.dir, 1, store.MaxRead); err != nil || len(all) == 0 {
				t.Errorf("%d entries are read: %v", len(all), err)
			}
			n3.start(t, "n3", running, nil, nil)
			defer n3.stop(t, "n3", running)
			if first, err := n3.store.Log().FirstIndex(); err != nil || first != 0 && first <= before {
				t.Errorf("the log begins at %d, %v: entry %d was replaced by a snapshot", first, err, before)
			}
			last := write(t, running, 20)
			await.True(t, "n3 has everything", func() bool { return n3.raft.AppliedIndex() >= last })
		})
	}
}

// TestLogWithGapThatNoSnapshotCoversIsRefused: entries are lost.
func TestLogWithGapThatNoSnapshotCoversIsRefused(t *testing.T) {
	dir := t.TempDir()
	var d fatalRecorder
	s := open(t, dir, &d)
	snapshot(t, s, 50, 1)
	for _, l := range [][]*raft.Log{entries(40, 60, 1), entries(62, 90, 1)} {
		if err := s.Log().StoreLogs(l); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for range 2 { // a rejected log is left untouched
		_, err := store.Open(store.Options{Dir: dir, Fatal: d.fatal})
		expect.Error(t, err, "begins at entry 62", "supnode servers replace")
	}
}

// The process ended between saving an installed snapshot and clearing the log.
func TestLogThatConflictsWithSnapshotIsDropped(t *testing.T) {
	dir := t.TempDir()
	var d fatalRecorder
	s := open(t, dir, &d)
	snapshot(t, s, 50, 3)
	if err := errors.Join(s.Log().StoreLogs(entries(1, 60, 2)), s.Close()); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir, &d)
	defer s.Close()
	if last, err := s.Log().LastIndex(); last != 0 || err != nil || s.Snapshot() != (store.Position{Term: 3, Index: 50}) {
		t.Errorf("the log ends at %d (%v) and the snapshot at %v", last, err, s.Snapshot())
	}
}
