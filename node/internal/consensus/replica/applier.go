package replica

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
)

// maxUnapplied bounds the queue of committed batches. Raft blocks when it is full.
const maxUnapplied = 256

// applier applies committed entries in order on its own goroutine. A proposal therefore learns of
// its commit at once, and a lease renewal does not wait for earlier entries to be applied (F2).
type applier struct {
	*fsm.FSM
	usage    *logUsage
	digester *digester
	sink     atomic.Pointer[pacedSink] // for the next snapshot

	work chan func()
	quit chan struct{} // closed to discard the remaining work
	done sync.WaitGroup
}

var _ raft.BatchingFSM = (*applier)(nil)

func newApplier(f *fsm.FSM, u *logUsage, d *digester) *applier {
	a := &applier{
		FSM: f, usage: u, digester: d,
		work: make(chan func(), maxUnapplied), quit: make(chan struct{}),
	}
	a.done.Go(func() {
		for do := range a.work {
			if !poll.IsClosed(a.quit) {
				do()
			}
		}
	})
	a.done.Go(func() { WatchStalls(f, StallInterval, a.quit, a.logStall) })
	return a
}

// close stops the applier after Raft has shut down. Unapplied entries remain in the log.
func (a *applier) close() {
	close(a.quit)
	close(a.work)
	a.done.Wait()
}

// unapplied is Raft's response to a proposal: the entry is committed and its result will follow.
type unapplied struct {
	term   uint64        // of the entry
	ready  chan struct{} // closed when result is set
	result any
}

// Apply implements raft.FSM.
func (a *applier) Apply(log *raft.Log) any { return a.ApplyBatch([]*raft.Log{log})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (a *applier) ApplyBatch(logs []*raft.Log) []any {
	later, results := make([]*unapplied, len(logs)), make([]any, len(logs))
	for i, log := range logs {
		later[i] = &unapplied{term: log.Term, ready: make(chan struct{})}
		results[i] = later[i]
	}
	a.usage.add(logs)
	a.work <- func() {
		defer a.logPanic()
		for i, result := range a.applyAndSample(logs) {
			later[i].result = result
			close(later[i].ready)
		}
	}
	return results
}

// applyAndSample applies logs, pausing for the digester at each multiple of digestStride.
func (a *applier) applyAndSample(logs []*raft.Log) []any {
	i := slices.IndexFunc(logs, func(e *raft.Log) bool { return e.Index%digestStride == 0 })
	if i < 0 {
		return a.FSM.ApplyBatch(logs)
	}
	results := a.FSM.ApplyBatch(logs[:i+1])
	a.View(a.digester.sample)
	return append(results, a.applyAndSample(logs[i+1:])...)
}

// Snapshot implements raft.FSM. The state is captured after all queued entries are applied.
func (a *applier) Snapshot() (raft.FSMSnapshot, error) {
	s := &pendingSnapshot{paced: a.sink.Swap(nil), ready: make(chan struct{})}
	a.work <- func() {
		s.FSMSnapshot, s.err = a.FSM.Snapshot()
		close(s.ready)
	}
	return s, nil
}

// Restore implements raft.FSM.
func (a *applier) Restore(r io.ReadCloser) (err error) {
	done := make(chan struct{})
	a.work <- func() {
		err = a.FSM.Restore(r)
		close(done)
	}
	<-done
	return err
}

// pendingSnapshot is a snapshot whose capture is still queued.
type pendingSnapshot struct {
	paced *pacedSink    // may be nil
	ready chan struct{} // closed when the rest is set
	raft.FSMSnapshot
	err error
}

// Persist implements raft.FSMSnapshot.
func (s *pendingSnapshot) Persist(sink raft.SnapshotSink) error {
	if <-s.ready; s.err != nil {
		_ = sink.Cancel() // the error says more
		return s.err
	}
	if s.paced != nil {
		s.paced.SnapshotSink = sink
		sink = s.paced
	}
	return s.FSMSnapshot.Persist(sink)
}

// Release implements raft.FSMSnapshot.
func (s *pendingSnapshot) Release() {
	if <-s.ready; s.err == nil {
		s.FSMSnapshot.Release()
	}
}

// future tracks a proposal through commit and local application.
type future struct {
	raft.ApplyFuture
	committed chan struct{} // closed when Raft has answered; err is set then
	err       error
}

// newFuture waits in the background for f, or until stopped is closed.
func newFuture(f raft.ApplyFuture, stopped chan struct{}) *future {
	later := &future{ApplyFuture: f, committed: make(chan struct{})}
	failOnShutdown(stopped, f)
	go func() { // ends with the leadership, or with Raft
		later.err = f.Error()
		close(later.committed)
	}()
	return later
}

// failOnShutdown makes f fail when stopped is closed. Raft never completes a future that is
// committed but not yet dispatched at shutdown (hashicorp/raft issue 498). It sets ShutdownCh on
// all its other futures for this purpose.
func failOnShutdown(stopped chan struct{}, f raft.ApplyFuture) {
	if of := reflect.Indirect(reflect.ValueOf(f)); of.Kind() == reflect.Struct {
		if field := of.FieldByName("ShutdownCh"); field.IsValid() && field.CanSet() {
			field.Set(reflect.ValueOf(stopped))
		}
	}
}

// awaitCommit waits for Raft's answer. The entry may be applied much later.
func (f *future) awaitCommit(ctx context.Context) error {
	select {
	case <-f.committed:
		return f.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Wait implements leader.Future.
func (f *future) Wait(ctx context.Context) (fsm.Applied, error) {
	if err := f.awaitCommit(ctx); err != nil {
		return fsm.Applied{}, err
	}
	later := f.Response().(*unapplied)
	select {
	case <-later.ready:
	case <-ctx.Done():
		return fsm.Applied{}, ctx.Err()
	}
	switch a := later.result.(type) {
	case fsm.Applied:
		return a, nil
	case error:
		return fsm.Applied{}, a
	default:
		return fsm.Applied{}, fmt.Errorf("unexpected state machine result %T", a)
	}
}
