package store_test

import (
	"errors"
	"os"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/test/kernel"
)

func TestAcknowledgedWritesSurvivePowerCut(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, new(fatalRecorder))
	// cutAfter returns the store that a server finds if it loses power right after a write.
	cutAfter := func(write func() error) *store.Store {
		t.Helper()
		content, ok := kernel.RecordSyncs(t, write).Content(store.Path(dir))
		if !ok {
			t.Fatal("the write was acknowledged without a sync")
		}
		rebooted := t.TempDir()
		if err := os.WriteFile(store.Path(rebooted), content, 0o600); err != nil {
			t.Fatal(err)
		}
		return open(t, rebooted, new(fatalRecorder))
	}

	after := cutAfter(func() error { return s.Stable().SetUint64([]byte("CurrentTerm"), 2) })
	if term, err := after.Stable().GetUint64([]byte("CurrentTerm")); term != 2 {
		t.Errorf("the term is %d, want 2: %v", term, err)
	}
	after = cutAfter(func() error { return s.Log().StoreLogs(entries(1, 10, 2)) })
	if err := after.Log().GetLog(10, new(raft.Log)); err != nil {
		t.Errorf("the last entry is lost: %v", err)
	}
	after = cutAfter(func() error { return s.Log().DeleteRange(6, 10) })
	if err := after.Log().GetLog(6, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a deleted entry is back: %v", err)
	}
}
