package durable

import (
	"errors"
	"os"
	"path/filepath"
)

// WriteFile creates or replaces a file that only its owner can read. Readers see all of the old
// contents or all of the new. If path is a symbolic link, its target is replaced.
func WriteFile(path string, data []byte) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(data)
	if err = errors.Join(err, f.Close(), Sync(f.Name())); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return Sync(path)
}
