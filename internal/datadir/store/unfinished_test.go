package store_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/internal/datadir/store"
)

func TestUnfinishedSnapshotIsDeletedAtStartup(t *testing.T) {
	dir, fatals := t.TempDir(), &fatalRecorder{}
	running := open(t, dir, fatals)
	unfinished := filepath.Join(dir, "snapshots", "2-40-1700000000000.tmp")
	if err := os.MkdirAll(filepath.Join(unfinished, "part"), 0o700); err != nil {
		t.Fatal(err)
	}
	dry, err := store.Open(store.Options{Dir: dir, Fatal: fatals.fatal, DryRun: true})
	if err != nil {
		t.Fatal(err)
	}
	dry.Close()
	if _, err := os.Stat(unfinished); err != nil {
		t.Errorf("a dry run deleted the snapshot that the server is writing: %v", err)
	}
	running.Close()
	defer open(t, dir, fatals).Close()
	if _, err := os.Stat(unfinished); !os.IsNotExist(err) {
		t.Errorf("the unfinished snapshot is still there: %v", err)
	}
}
