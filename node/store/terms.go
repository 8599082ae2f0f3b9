package store

import (
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// The keys under which Raft saves its current term and its last vote.
const termKey, voteTermKey, candidateKey = "CurrentTerm", "LastVoteTerm", "LastVoteCand"

// Terms returns a stable store that, once started is closed, exits the calling goroutine when a
// term cannot be saved. Raft would panic and crash the embedding program; Options.Fatal has already
// been called.
func (s *Store) Terms(started <-chan struct{}) raft.StableStore {
	return terms{s.log, started, s.term}
}

// Term returns the highest term that Raft has saved through Terms, or an error once the store has
// failed. It does not wait for the disk. Raft saves its term at startup and before it votes.
func (s *Store) Term() (uint64, error) { return s.term.highest.Load(), s.log.latch.open() }

type savedTerm struct {
	writing chan struct{} // held during a write; a mutex would stop the clock of a synctest bubble
	highest atomic.Uint64
	vote    uint64 // the term of the vote that is being saved; owned by Raft's main goroutine
}

func newSavedTerm() *savedTerm { return &savedTerm{writing: make(chan struct{}, 1)} }

type terms struct {
	raft.StableStore
	started <-chan struct{} // before that, raft.NewRaft returns the error
	saved   *savedTerm
}

func (t terms) SetUint64(key []byte, value uint64) error {
	if string(key) == voteTermKey {
		t.saved.vote = value // see Set
		return nil
	}
	err := t.set(key, value)
	if err != nil {
		select {
		case <-t.started:
			runtime.Goexit()
		default:
		}
	}
	return err
}

// Set saves a vote's candidate before its term. In Raft's own order, a crash between the two writes
// gives the previous candidate the new term's vote without a comparison of logs (hashicorp/raft issue
// 661). In this order it leaves a vote in a past term, which has no effect.
func (t terms) Set(key, value []byte) error {
	if err := t.StableStore.Set(key, value); err != nil || string(key) != candidateKey {
		return err
	}
	return t.StableStore.SetUint64([]byte(voteTermKey), t.saved.vote)
}

// set skips a term that is already saved, so that a candidate that becomes a follower does not wait for
// the disk.
func (t terms) set(key []byte, value uint64) error {
	if string(key) != termKey {
		return t.StableStore.SetUint64(key, value)
	}
	if value <= t.saved.highest.Load() {
		return nil
	}
	t.saved.writing <- struct{}{}
	defer func() { <-t.saved.writing }()
	if value <= t.saved.highest.Load() {
		return nil
	}
	err := t.StableStore.SetUint64(key, value)
	if err == nil {
		t.saved.highest.Store(value)
	}
	return err
}
