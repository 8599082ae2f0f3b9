package store

import (
	"encoding/binary"
	"errors"
	"reflect"
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/supnode/supnode/internal/poll"
)

// Raft saves a vote with three writes: the term, the vote's term and the candidate. Here only the term
// reaches the disk. The vote stays in memory, and a server that restarts assumes that it has voted in
// its saved term. No crash can then leave half a vote (hashicorp/raft issue 661).

// The keys under which Raft saves its current term and its last vote.
const termKey, voteTermKey, candidateKey = "CurrentTerm", "LastVoteTerm", "LastVoteCand"

// unknownCandidate is the recipient of a vote that may have been cast before a restart. It is not a
// valid server ID.
const unknownCandidate = "?"

// Terms returns the stable store for one run of Raft. It saves a term and a vote with a single write.
// Once started is closed, it exits the calling goroutine when a term cannot be saved. Raft would panic
// and crash the embedding program; Options.Fatal has already been called.
func (s *Store) Terms(started <-chan struct{}) raft.StableStore {
	return &terms{StableStore: s.log, started: started, saved: s.term, save: s.log.setTerm}
}

// Term returns the highest term that Raft has saved through Terms, or an error once the store has
// failed. It does not wait for the disk. Raft saves its term at startup and before it votes.
func (s *Store) Term() (uint64, error) { return s.term.highest.Load(), s.log.latch.open() }

type savedTerm struct {
	writing chan struct{} // held during a write; a mutex would stop the clock of a synctest bubble
	highest atomic.Uint64
}

func newSavedTerm() *savedTerm { return &savedTerm{writing: make(chan struct{}, 1)} }

type terms struct {
	raft.StableStore
	started <-chan struct{} // before that, raft.NewRaft returns the error
	saved   *savedTerm
	save    func(term uint64) error

	// The last vote is owned by Raft's main goroutine.
	voteTerm  uint64
	candidate []byte
}

func (t *terms) Get(key []byte) ([]byte, error) {
	if string(key) == candidateKey {
		return t.candidate, nil
	}
	return t.StableStore.Get(key)
}

func (t *terms) Set(key, value []byte) error {
	if string(key) == candidateKey {
		t.candidate = value
		return nil
	}
	return t.StableStore.Set(key, value)
}

func (t *terms) GetUint64(key []byte) (uint64, error) {
	if string(key) == voteTermKey {
		return t.voteTerm, nil
	}
	value, err := t.StableStore.GetUint64(key)
	if string(key) == termKey && t.candidate == nil { // Raft reads its term at startup
		t.voteTerm, t.candidate = value, []byte(unknownCandidate)
	}
	return value, err
}

func (t *terms) SetUint64(key []byte, value uint64) error {
	switch string(key) {
	case voteTermKey:
		t.voteTerm = value
		return nil
	case termKey:
		err := t.raise(value)
		if err != nil {
			if poll.IsClosed(t.started) {
				runtime.Goexit()
			}
		}
		return err
	}
	return t.StableStore.SetUint64(key, value)
}

// raise skips a term that is already saved, so that a candidate that becomes a follower does not wait
// for the disk.
func (t *terms) raise(term uint64) error {
	if term <= t.saved.highest.Load() {
		return nil
	}
	t.saved.writing <- struct{}{}
	defer func() { <-t.saved.writing }()
	if term <= t.saved.highest.Load() {
		return nil
	}
	err := t.save(term)
	if err == nil {
		t.saved.highest.Store(term)
	}
	return err
}

// setTerm saves a term together with a vote for unknownCandidate. Earlier releases read the vote from
// the disk, and could otherwise vote twice in that term after a downgrade.
func (g *guardedLog) setTerm(term uint64) error {
	return g.write("write "+termKey, func() error {
		db := databaseOf(g.inner)
		if db == nil {
			return g.inner.SetUint64([]byte(termKey), term)
		}
		return db.Update(func(tx *bbolt.Tx) error {
			conf, value := tx.Bucket([]byte("conf")), binary.BigEndian.AppendUint64(nil, term)
			return errors.Join(conf.Put([]byte(termKey), value), conf.Put([]byte(voteTermKey), value),
				conf.Put([]byte(candidateKey), []byte(unknownCandidate)))
		})
	})
}

// databaseOf returns the database behind log, or nil if a test has replaced it. raft-boltdb has no
// method that writes several keys in one transaction.
func databaseOf(log Log) *bbolt.DB {
	if bolt, ok := log.(*raftboltdb.BoltStore); ok {
		if conn := reflect.ValueOf(bolt).Elem().FieldByName("conn"); conn.IsValid() && conn.Type() == reflect.TypeFor[*bbolt.DB]() {
			return (*bbolt.DB)(conn.UnsafePointer())
		}
	}
	return nil
}
