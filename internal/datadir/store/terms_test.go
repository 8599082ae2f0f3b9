package store

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A full disk stops the node but not the embedding program. Raft would panic, so it never sees the
// error.
func TestTermThatCannotBeSavedDoesNotPanic(t *testing.T) {
	joined := make(chan struct{})
	s := terms{started: joined, saved: newSavedTerm(), save: func(uint64) error { return errors.New("no space left on device") }}
	if err := s.SetUint64([]byte(termKey), 1); err == nil {
		t.Error("during startup the error should be returned")
	}
	close(joined)
	ended := make(chan struct{})
	returned := false
	go func() {
		defer close(ended)
		_ = s.SetUint64([]byte(termKey), 1)
		returned = true
	}()
	if <-ended; returned {
		t.Error("Raft continued")
	}
}

// frozenDisk blocks each write until it is released.
type frozenDisk struct {
	began, release chan struct{}
}

func (d frozenDisk) save(uint64) error {
	d.began <- struct{}{}
	<-d.release
	return nil
}

func TestSavedTermOnlyRisesAndIsNotWrittenTwice(t *testing.T) {
	disk, saved := frozenDisk{began: make(chan struct{}), release: make(chan struct{})}, newSavedTerm()
	saved.highest.Store(5)
	s, done := terms{saved: saved, save: disk.save}, make(chan error)
	go func() { done <- s.SetUint64([]byte(termKey), 6) }()
	<-disk.began
	for _, term := range []uint64{5, 4} { // a write would block
		if err := s.SetUint64([]byte(termKey), term); err != nil || saved.highest.Load() != 5 {
			t.Errorf("saving term %d returned %v and published %d", term, err, saved.highest.Load())
		}
	}
	close(disk.release)
	if err := <-done; err != nil || saved.highest.Load() != 6 {
		t.Errorf("saving term 6 returned %v and published %d", err, saved.highest.Load())
	}
}

// askForVote starts a voter on stable, and returns a function that requests its vote.
func askForVote(t *testing.T, s *Store, stable raft.StableStore) (ask func(candidate string, term uint64) bool, stop func()) {
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger, conf.HeartbeatTimeout, conf.ElectionTimeout = "voter", hclog.NewNullLogger(), time.Hour, time.Hour
	addr, link := raft.NewInmemTransportWithTimeout("", time.Minute)
	link.Connect(addr, link)
	r, err := raft.NewRaft(conf, &raft.MockFSM{}, s.Log(), stable, raft.NewInmemSnapshotStore(), link)
	if err != nil {
		t.Fatal(err)
	}
	return func(candidate string, term uint64) bool {
		var resp raft.RequestVoteResponse
		if err := link.RequestVote("voter", addr, &raft.RequestVoteRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(candidate)}, Term: term,
		}, &resp); err != nil {
			t.Fatal(err)
		}
		return resp.Granted
	}, func() { r.Shutdown().Error(); s.Close() }
}

func TestVoteTakesOneWriteAndIsNotRepeatedAfterRestart(t *testing.T) {
	for name, restarted := range map[string]func(*Store) raft.StableStore{
		"this release":       func(s *Store) raft.StableStore { return s.Terms(nil) },
		"an earlier release": (*Store).Stable,
	} {
		o := Options{Dir: t.TempDir(), Fatal: func(err error) { t.Error(err) }}
		s, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		ask, stop := askForVote(t, s, s.Terms(nil))
		if !ask("a", 2) || ask("b", 2) || !ask("a", 2) {
			t.Error("the vote of term 2 did not go to the first candidate alone")
		}
		if _, writes := s.Writing(); writes != 1 {
			t.Errorf("the vote took %d writes", writes)
		}
		stop()
		if s, err = Open(o); err != nil {
			t.Fatal(err)
		}
		ask, stop = askForVote(t, s, restarted(s))
		if ask("b", 2) || ask("b", 1) || !ask("b", 3) {
			t.Errorf("after a restart with %s, the server does not vote in later terms only", name)
		}
		stop()
	}
}
