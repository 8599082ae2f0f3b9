package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
)

const (
	// A snapshot is taken before the new entries exceed both snapshotBytes and the size of the last
	// snapshot, which keeps the cost of snapshots proportional to the data written.
	snapshotBytes = 32 << 20
	// At most once per snapshotInterval, snapshotEntries entries are enough.
	snapshotInterval = 30 * time.Second
	snapshotEntries  = 16384
	// So is 1/quietDivisor of the byte limit once a bulk change is over, so that a restart has little
	// to replay. It is over when the last quietEntries entries are smaller than quietBytes.
	quietDivisor, quietEntries, quietBytes = 8, 8, 1 << 10
	// trailingEntries are kept behind a snapshot for lagging followers, up to half the byte limit.
	trailingEntries = 4096
)

// logUsage measures the committed log. Raft itself counts only entries.
type logUsage struct {
	wake chan struct{} // signaled when a snapshot is urgent

	mu      sync.Mutex // guards the fields below
	limit   int64      // bytes that trigger a snapshot
	pending logSpan    // since the last snapshot
	sizes   []int      // of the newest entries, oldest first
}

// logSpan describes a part of the log.
type logSpan struct {
	entries, bytes int64
	damaged        int // failed reads
}

func newLogUsage() *logUsage { return &logUsage{wake: make(chan struct{}, 1), limit: snapshotBytes} }

func (u *logUsage) add(logs []*raft.Log) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, e := range logs {
		u.pending.entries++
		size := fsm.EntrySize(e.Data) // uncompressed, which also bounds the time to replay the log
		u.pending.bytes += int64(size)
		u.sizes = append(u.sizes, size)
	}
	u.sizes = u.sizes[max(0, len(u.sizes)-trailingEntries):]
	if u.pending.bytes >= u.limit {
		u.signal()
	}
}

func (u *logUsage) markDamaged() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.pending.damaged++
	u.signal()
}

func (u *logUsage) signal() {
	poll.Notify(u.wake)
}

// plan reports whether a snapshot is due, what it would cover and how many entries to keep behind it.
func (u *logUsage) plan(periodic bool) (span logSpan, trailing uint64, due bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.pending.damaged > 0 {
		return u.pending, 0, true
	}
	room := u.limit / 2
	for _, size := range slices.Backward(u.sizes) {
		if room -= int64(size); room < 0 {
			break
		}
		trailing++
	}
	limit, newest := u.limit, u.sizes[max(0, len(u.sizes)-quietEntries):]
	if periodic && !slices.ContainsFunc(newest, func(size int) bool { return size >= quietBytes }) {
		limit /= quietDivisor
	}
	due = periodic && u.pending.entries >= snapshotEntries || u.pending.bytes >= limit
	return u.pending, trailing, due
}

// nextLimit returns how many bytes of entries may follow a snapshot of the given size. All servers see the
// same log, so jitter keeps them from taking their snapshots at the same time.
func nextLimit(size int64) int64 {
	limit := max(snapshotBytes, size)
	return limit - rand.N(limit/3)
}

// compacted records that a snapshot has replaced span, and sets the limit for the next one.
func (u *logUsage) compacted(span logSpan, limit int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.pending.entries -= span.entries
	u.pending.bytes -= span.bytes
	u.pending.damaged -= span.damaged
	u.limit = limit
}

// compact takes snapshots and truncates the log until ctx is done.
func (r *Replica) compact(ctx context.Context) {
	tick := time.NewTicker(snapshotInterval + rand.N(snapshotInterval)) // see nextLimit
	defer tick.Stop()
	for wake := r.usage.wake; ; {
		periodic := false
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			periodic = true
		case <-wake:
		}
		wake = r.usage.wake
		span, trailing, due := r.usage.plan(periodic)
		if !due {
			continue
		}
		if size, err := r.snapshot(ctx, trailing, r.busy.Pacer); err == nil {
			r.usage.compacted(span, nextLimit(size))
			health.Report(ctx, "take a snapshot", nil)
		} else if ctx.Err() == nil && !errors.Is(err, errPreempted) {
			r.log.Error("snapshot failed; the Raft log is kept and will grow", "error", err)
			health.Report(ctx, "take a snapshot", err)
			wake = nil // back off until the next tick
		}
	}
}

// snapshot takes a snapshot, truncates the log to the trailing entries and returns the snapshot's size.
func (r *Replica) snapshot(ctx context.Context, trailing uint64, pacer newPacer) (int64, error) {
	if err := r.reconfigure(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailing }); err != nil {
		return 0, err
	}
	ctx, abandon := context.WithCancelCause(ctx)
	defer abandon(nil)
	r.snapshots.abandon.Store(&abandon)
	if !r.snapshots.acquire(ctx.Done()) {
		return 0, context.Cause(ctx)
	}
	r.applier.sink.Store(&pacedSink{ctx: ctx, pace: pacer(ctx)})
	done := make(chan error, 1)
	go func() { // ends with Raft, which a hung disk can delay
		defer r.snapshots.release()
		done <- r.Raft.Snapshot().Error()
	}()
	select {
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	case err := <-done:
		if err != nil {
			return 0, cmp.Or(context.Cause(ctx), err)
		}
	}
	return r.snapshotSize()
}

// snapshotSize returns the size of the newest snapshot, or 0 if there is none.
func (r *Replica) snapshotSize() (int64, error) {
	metas, err := r.Store.Snapshots().List()
	if len(metas) == 0 {
		return 0, err
	}
	return metas[0].Size, nil
}

// VerifySnapshot implements store.Options.VerifySnapshot by loading the snapshot as a restart would.
func VerifySnapshot(content io.Reader, index uint64) error {
	last, err := stateOptions.VerifySnapshot(content)
	if err == nil && last > index { // it is lower if the last entries are not commands
		err = fmt.Errorf("its content is at index %d: %w", last, fsm.ErrCorrupt)
	}
	return err
}

// repair implements store.Options.Repair. Data that is already applied is not lost: a snapshot of the
// state in memory replaces it, and lagging followers receive that snapshot.
func (r *Replica) repair(index uint64, err error) bool {
	if !r.Started() || index > r.FSM.Index() {
		return false
	}
	if r.lastDamaged.Swap(index) != index { // Raft retries the read until the snapshot is done
		r.corruptions.Add(1)
		r.corruptedAt.Store(time.Now().Unix())
		r.log.Error("Raft data on disk is damaged; replacing it with a snapshot. Check the disk", "dir", r.dir, "error", err)
	}
	r.usage.markDamaged()
	return true
}

// Corruptions returns the number of damaged entries and snapshots found since Start.
func (r *Replica) Corruptions() uint64 { return r.corruptions.Load() }

// LastCorruption returns when the last of them was found, or the start of 1970.
func (r *Replica) LastCorruption() time.Time { return time.Unix(r.corruptedAt.Load(), 0) }
