package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/node"
)

const (
	// probeTimeout bounds a test write. A start makes several within the lease of a restart.
	probeTimeout = 4 * time.Second
	// probeSize covers the pages that a start adds to its databases.
	probeSize = 256 << 10
)

// probeDisks returns an error unless the directories that a start writes to accept a write in time.
func probeDisks(n node.Config) error {
	sizes := map[string]int{n.DataDir: probeSize, filepath.Join(n.DataDir, identity.RaftDir): probeSize}
	if n.Exec.Enabled && n.Exec.Uploads != "" {
		sizes[filepath.Join(n.Exec.Uploads, string(n.Name))] = 0
	}
	for dir, size := range sizes {
		done := make(chan error, 1)
		go func() { done <- probeDir(dir, size) }() // ends when the disk responds
		select {
		case err := <-done:
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				return fmt.Errorf("cannot write to %s: %w", dir, store.Explain(err))
			}
		case <-time.After(probeTimeout):
			return fmt.Errorf("the disk of %s has not finished a write in %s; try again when it responds", dir, probeTimeout)
		}
	}
	return nil
}

func probeDir(dir string, size int) error {
	f, err := os.CreateTemp(dir, "tmp-probe-")
	if err != nil {
		return err
	}
	defer f.Close()
	unlinked := os.Remove(f.Name())
	_, err = f.Write(make([]byte, size))
	return cmp.Or(unlinked, err, f.Sync())
}
