package replica

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
)

func TestF3SnapshotIsPacedAndCanBeAbandoned(t *testing.T) {
	t.Parallel()
	r := startSingle(t)
	commit(t, r, filler(nil))
	paces := 0
	if size, err := r.snapshot(t.Context(), 0, func(context.Context) func() { return func() { paces++ } }); err != nil || size == 0 || paces == 0 {
		t.Fatalf("the snapshot has %d bytes after %d paces: %v", size, paces, err)
	}

	commit(t, r, filler(nil))
	ctx, abandon := context.WithCancel(t.Context())
	if _, err := r.snapshot(ctx, 0, func(context.Context) func() { return abandon }); !errors.Is(err, context.Canceled) {
		t.Fatalf("the abandoned snapshot returned %v", err)
	}
	await.True(t, "Raft has ended the snapshot", func() bool { return len(r.snapshots.held) == 0 })
	if metas, err := r.Store.Snapshots().List(); len(metas) != 1 || r.Store.SnapshotError() != nil {
		t.Errorf("%d snapshots exist (%v, %v), want only the first", len(metas), err, r.Store.SnapshotError())
	}
}

func TestF3DigestIsPacedAndEqualsDigest(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	d, state, paces := newDigester(), stateOptions.New(), 0
	d.sample(state)
	d.run(ctx, func(context.Context) func() { return func() { paces++; cancel() } })
	if got, want := *d.recent.Load(), state.Capture().Digest(); len(got) != 1 || got[0].Sum != want || paces == 0 {
		t.Errorf("the digests are %v after %d paces, want %x and at least one", got, paces, want)
	}
}
