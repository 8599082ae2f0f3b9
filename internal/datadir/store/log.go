package store

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// guardedLog is a Log that fails permanently after its first error, unless it outlasts a full disk.
type guardedLog struct {
	latch   *latch
	latency *latency
	verify  func([]byte) error
	reopen  func() (Log, error)
	stale   atomic.Bool // a write of inner has failed

	replacing sync.RWMutex // guards inner
	inner     Log
}

// withInner calls f, which may use g.inner.
func (g *guardedLog) withInner(f func() error) error {
	g.replacing.RLock()
	defer g.replacing.RUnlock()
	return f()
}

// do runs an operation unless the store has failed. After a failed fsync, the disk contents are
// unknown.
func (g *guardedLog) do(op string, f func() error) error {
	if err := g.latch.open(); err != nil {
		return err
	}
	return g.latch.check(op, g.withInner(f))
}

// write is like do, but tracks the latency and may wait for room.
func (g *guardedLog) write(op string, f func() error) error {
	defer g.latency.begin()()
	if err := g.latch.open(); err != nil {
		return err
	}
	return g.latch.check(op, g.writeWhenRoom(op, f))
}

func (g *guardedLog) FirstIndex() (i uint64, err error) {
	err = g.do("find the first log entry", func() error { i, err = g.inner.FirstIndex(); return err })
	return i, err
}

func (g *guardedLog) LastIndex() (i uint64, err error) {
	err = g.do("find the last log entry", func() error { i, err = g.inner.LastIndex(); return err })
	return i, err
}

// GetLog never returns a damaged entry, so Raft cannot replicate one. A compacted entry is not a
// failure.
func (g *guardedLog) GetLog(index uint64, log *raft.Log) error {
	if err := g.latch.open(); err != nil {
		return err
	}
	*log = raft.Log{} // decoding leaves absent fields unchanged
	err := g.withInner(func() error { return g.inner.GetLog(index, log) })
	if errors.Is(err, raft.ErrLogNotFound) {
		return raft.ErrLogNotFound
	}
	if err == nil {
		err = verifyEntry(log, index, g.verify)
	}
	if err != nil {
		return g.latch.corrupt("read a log entry", index, fmt.Errorf("entry %d is damaged: %w", index, err))
	}
	return nil
}

func (g *guardedLog) StoreLog(log *raft.Log) error { return g.StoreLogs([]*raft.Log{log}) }

// StoreLogs adds checksums. It rejects damaged entries without failing the store, because the fault
// is the sender's.
func (g *guardedLog) StoreLogs(logs []*raft.Log) error {
	sealed := make([]*raft.Log, len(logs))
	for i, e := range logs {
		if err := verifyEntry(e, e.Index, g.verify); err != nil {
			return fmt.Errorf("refusing to store damaged entry %d: %w", e.Index, err)
		}
		sealed[i] = new(*e)
		sealed[i].Extensions = entrySum(e)
	}
	return g.write("write log entries", func() error { return g.inner.StoreLogs(sealed) })
}

func (g *guardedLog) DeleteRange(first, last uint64) error {
	return g.write("delete log entries", func() error { return g.inner.DeleteRange(first, last) })
}

func (g *guardedLog) Set(key, value []byte) error {
	return g.write("write "+string(key), func() error { return g.inner.Set(key, value) })
}

func (g *guardedLog) SetUint64(key []byte, value uint64) error {
	return g.write("write "+string(key), func() error { return g.inner.SetUint64(key, value) })
}

// Get does not treat a missing key as a failure.
func (g *guardedLog) Get(key []byte) ([]byte, error) {
	if err := g.latch.open(); err != nil {
		return nil, err
	}
	var v []byte
	err := g.withInner(func() (err error) { v, err = g.inner.Get(key); return err })
	if keyNotFound(err) {
		return nil, err
	}
	return v, g.latch.check("read "+string(key), err)
}

func (g *guardedLog) GetUint64(key []byte) (uint64, error) {
	if err := g.latch.open(); err != nil {
		return 0, err
	}
	var v uint64
	err := g.withInner(func() (err error) { v, err = g.inner.GetUint64(key); return err })
	if keyNotFound(err) {
		return 0, err
	}
	return v, g.latch.check("read "+string(key), err)
}

// keyNotFound compares the error text, as Raft itself does.
func keyNotFound(err error) bool { return err != nil && err.Error() == "not found" }

// verifyLog checks every entry, because bbolt does not checksum values. It returns the first index
// of the contiguous tail of the log, or 0 if the log is empty.
func verifyLog(dir string, log Log, verify func([]byte) error) (begins uint64, err error) {
	begins, err1 := log.FirstIndex()
	last, err2 := log.LastIndex()
	if err := errors.Join(err1, err2); err != nil || last == 0 {
		return 0, err
	}
	damaged := func(index uint64, what string, args ...any) error {
		return fmt.Errorf("%s is damaged (entry %d of the log: %w): %s", Path(dir), index, fmt.Errorf(what, args...), ReplaceAdvice)
	}
	var term uint64
	for index := begins; index <= last; index++ {
		var entry raft.Log
		err := log.GetLog(index, &entry)
		if errors.Is(err, raft.ErrLogNotFound) {
			if begins, err = afterGap(log, index, last); err == nil {
				term, index = 0, begins-1
				continue
			}
		}
		if err == nil {
			err = verifyEntry(&entry, index, verify)
		}
		switch {
		case err != nil:
			return 0, damaged(index, "%w", err)
		case entry.Term < term || entry.Term == 0:
			return 0, damaged(index, "its term %d follows term %d", entry.Term, term)
		}
		term = entry.Term
	}
	return begins, nil
}

// afterGap returns the first index after the gap that contains missing. Installing a snapshot can
// leave such a gap.
func afterGap(log raft.LogStore, missing, last uint64) (uint64, error) {
	for last-missing > 1 {
		middle := missing + (last-missing)/2
		switch err := log.GetLog(middle, new(raft.Log)); {
		case errors.Is(err, raft.ErrLogNotFound):
			missing = middle
		case err != nil:
			return 0, err
		default:
			last = middle
		}
	}
	return last, nil
}

// dropSuperseded deletes the entries that an installed snapshot replaced: those before the
// contiguous tail, or all of them if the log ends before the snapshot or conflicts with it. They may
// be uncommitted and must not be replicated.
func dropSuperseded(log Log, begins uint64, snapshot Position) error {
	first, err1 := log.FirstIndex()
	last, err2 := log.LastIndex()
	if err := errors.Join(err1, err2); err != nil || last == 0 {
		return err
	}
	var entry raft.Log
	if last < snapshot.Index || log.GetLog(snapshot.Index, &entry) == nil && entry.Term != snapshot.Term {
		begins = last + 1
	}
	if first == begins {
		return nil
	}
	return log.DeleteRange(first, begins-1)
}
