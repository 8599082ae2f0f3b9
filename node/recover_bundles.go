package node

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
	sup "github.com/supnode/supnode/supervisor"
)

// restoreBundles copies the bundles of a backup into the data directory.
func (r *offlineRecovery) restoreBundles() error {
	if r.backup == nil {
		return nil
	}
	dir := filepath.Join(r.disk.Dir, bundle.StoreDir)
	store, err := bundle.OpenStore(dir)
	if err != nil {
		return err
	}
	err = r.backup.Bundles(func(d sup.Digest, archive io.Reader) error {
		_, err := store.Put(archive, d)
		return err
	})
	if _, missing := os.Stat(dir); missing == nil {
		err = errors.Join(err, chownLike(r.disk.Dir, dir))
	}
	if err != nil {
		return fmt.Errorf("cannot restore the bundles of the snapshot: %w", err)
	}
	return nil
}

// MissingBundles returns the files of listed bundles that the data directory lacks. Commit restores
// those that a backup contains.
func (r *offlineRecovery) MissingBundles() (files []string) {
	r.fsm.View(func(s *fsm.State) {
		for _, b := range s.Bundles() {
			file := filepath.Join(r.disk.Dir, bundle.StoreDir, b.Digest.Hex())
			if _, err := os.Stat(file); err != nil {
				files = append(files, file)
			}
		}
	})
	return files
}
