package store

import (
	"runtime"

	"github.com/hashicorp/raft"
)

// Terms returns a stable store that, once started is closed, exits the calling goroutine when a
// term cannot be saved. Raft would panic and crash the embedding program; Options.Fatal has already
// been called.
func (s *Store) Terms(started <-chan struct{}) raft.StableStore { return terms{s.log, started} }

type terms struct {
	raft.StableStore
	started <-chan struct{} // before that, raft.NewRaft returns the error
}

func (t terms) SetUint64(key []byte, value uint64) error {
	err := t.StableStore.SetUint64(key, value)
	if err != nil {
		select {
		case <-t.started:
			runtime.Goexit()
		default:
		}
	}
	return err
}
