package durable

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

const private fs.FileMode = 0o600

// WriteFile is Replace for a file that only its owner can read.
func WriteFile(path string, data []byte) error { return Replace(path, private, writing(data)) }

// WriteFileUnsynced is WriteFile for a caller that must not wait for the disk. A power failure may damage
// the file until Sync is called.
func WriteFileUnsynced(path string, data []byte) error {
	return replace(path, private, writing(data), func(string) error { return nil })
}

// Replace creates or replaces a file with the output of write. Readers see all of the old contents or
// all of the new. If path is a symbolic link, its target is replaced.
func Replace(path string, mode fs.FileMode, write func(io.Writer) error) error {
	return replace(path, mode, write, Sync)
}

func writing(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

func replace(path string, mode fs.FileMode, write func(io.Writer) error, sync func(path string) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-")
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, errors.Unwrap(err)) // without the temporary name
	}
	defer os.Remove(f.Name())
	if mode != private { // some file systems refuse every change of the mode
		err = f.Chmod(mode)
	}
	if err == nil {
		err = write(f)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := sync(f.Name()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return fmt.Errorf("cannot replace %s: %w", path, errors.Unwrap(err))
	}
	return sync(path)
}
