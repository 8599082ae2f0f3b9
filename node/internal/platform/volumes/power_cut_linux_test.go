package volumes

import (
	"archive/tar"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/test/kernel"
)

// Once a copy is staged, the leader binds the volume to it and retires the original.
func TestStagedCopySurvivesPowerCut(t *testing.T) {
	for name, archive := range map[string][]byte{
		"many files":                  packed(t, manyFiles(t, 2*maxSyncs)),
		"moved volume":                packed(t, sample(t)),
		"archive without directories": archiveOf(t, tar.Header{Typeflag: tar.TypeReg, Name: "a/b/rows", Mode: 0o600}),
	} {
		root := t.TempDir()
		synced := kernel.RecordSyncs(t, func() error {
			_, _, err := newStore(root, "n1").stage(fsm.Volume{Key: data}, func(dir string) error {
				_, err := unpack(bytes.NewReader(archive), dir)
				return err
			})
			return err
		})
		files := 0
		must(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.Type() == fs.ModeSymlink { // a link is synced with its directory
				return err
			}
			var want []byte
			if !e.IsDir() {
				files++
				want, err = os.ReadFile(path)
			}
			if got, ok := synced.Content(path); !ok || !bytes.Equal(got, want) {
				t.Errorf("%s: %s was not synced after its last write", name, path)
			}
			return err
		}))
		if files == 0 {
			t.Errorf("%s: the copy has no files", name)
		}
	}
}
