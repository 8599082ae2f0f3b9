package replica

import (
	"context"
	"errors"
	"sync/atomic"
)

// errPreempted means that a snapshot was abandoned in favor of a newer one from the leader.
var errPreempted = errors.New("the leader is sending a newer snapshot")

// snapshotLock keeps a local snapshot and an install from overlapping.
type snapshotLock struct {
	held    chan struct{}
	abandon atomic.Pointer[context.CancelCauseFunc] // of the latest local snapshot
}

func newSnapshotLock() *snapshotLock { return &snapshotLock{held: make(chan struct{}, 1)} }

// acquire takes the lock, or returns false when quit is closed.
func (l *snapshotLock) acquire(quit <-chan struct{}) bool {
	select {
	case l.held <- struct{}{}:
		return true
	case <-quit:
		return false
	}
}

// preempt is like acquire, but first cancels the local snapshot, which may be paused.
func (l *snapshotLock) preempt(quit <-chan struct{}) bool {
	if abandon := l.abandon.Load(); abandon != nil {
		(*abandon)(errPreempted)
	}
	return l.acquire(quit)
}

func (l *snapshotLock) release() { <-l.held }
