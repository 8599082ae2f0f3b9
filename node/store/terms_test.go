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
	s := terms{fullDisk{}, joined}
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
