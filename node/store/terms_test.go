package store

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

type fullDisk struct{ raft.StableStore }

func (fullDisk) SetUint64([]byte, uint64) error { return errors.New("no space left on device") }

// A full disk stops the node but not the embedding program. Raft would panic, so it never sees the
// error.
func TestTermThatCannotBeSavedDoesNotPanic(t *testing.T) {
	joined := make(chan struct{})
	s := terms{fullDisk{}, joined, newSavedTerm()}
	if err := s.SetUint64(nil, 1); err == nil {
		t.Error("during startup the error should be returned")
	}
	close(joined)
	ended := make(chan struct{})
	returned := false
	go func() {
		defer close(ended)
		_ = s.SetUint64(nil, 1)
		returned = true
	}()
	if <-ended; returned {
		t.Error("Raft continued")
	}
}

// frozenDisk blocks each write until it is released.
type frozenDisk struct {
	raft.StableStore
	began, release chan struct{}
}

func (d frozenDisk) SetUint64([]byte, uint64) error {
	d.began <- struct{}{}
	<-d.release
	return nil
}

func TestSavedTermOnlyRisesAndIsNotWrittenTwice(t *testing.T) {
	disk, saved := frozenDisk{began: make(chan struct{}), release: make(chan struct{})}, newSavedTerm()
	saved.highest.Store(5)
	s, done := terms{disk, nil, saved}, make(chan error)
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

// failingDisk accepts a number of writes.
type failingDisk struct {
	raft.StableStore
	writes int
}

func (d *failingDisk) Set(key, value []byte) error {
	if d.writes--; d.writes < 0 {
		return errors.New("crashed")
	}
	return d.StableStore.Set(key, value)
}

func (d *failingDisk) SetUint64(key []byte, value uint64) error {
	if d.writes--; d.writes < 0 {
		return errors.New("crashed")
	}
	return d.StableStore.SetUint64(key, value)
}

// Raft grants a request that matches the saved vote without comparing logs.
func TestCrashDuringVoteDoesNotElectPreviousCandidate(t *testing.T) {
	for writes := range 3 {
		disk := raft.NewInmemStore()
		conf := raft.DefaultConfig()
		conf.LocalID, conf.Logger, conf.HeartbeatTimeout, conf.ElectionTimeout = "voter", hclog.NewNullLogger(), time.Hour, time.Hour
		if err := disk.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogNoop}); err != nil {
			t.Fatal(err)
		}
		// ask starts the voter, requests its vote and stops it.
		ask := func(stable raft.StableStore, candidate string, term, lastIndex uint64) bool {
			addr, link := raft.NewInmemTransport("")
			link.Connect(addr, link)
			r, err := raft.NewRaft(conf, &raft.MockFSM{}, disk, terms{stable, nil, newSavedTerm()}, raft.NewInmemSnapshotStore(), link)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { r.Shutdown().Error() }()
			var resp raft.RequestVoteResponse
			if err := link.RequestVote("voter", addr, &raft.RequestVoteRequest{
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(candidate)},
				Term:      term, LastLogTerm: 1, LastLogIndex: lastIndex,
			}, &resp); err != nil {
				t.Fatal(err)
			}
			return resp.Granted
		}
		if !ask(disk, "a", 2, 1) {
			t.Fatal("the first vote was refused")
		}
		if err := disk.StoreLog(&raft.Log{Index: 2, Term: 1, Type: raft.LogNoop}); err != nil {
			t.Fatal(err)
		}
		granted := ask(&failingDisk{disk, 2 + writes}, "b", 3, 2) // the term is saved at the start and for the request
		if granted != (writes >= 2) || ask(disk, "a", 3, 1) || ask(disk, "c", 3, 2) == granted {
			t.Errorf("a crash after %d writes of a vote (granted: %t) left the wrong vote", writes, granted)
		}
	}
}
