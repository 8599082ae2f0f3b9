package store

import (
	"errors"
	"testing"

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
