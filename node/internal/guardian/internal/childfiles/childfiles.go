// Package childfiles writes the files of a command (docs/guides/secrets.md).
package childfiles

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/supnode/supnode/internal/bundle"
	sup "github.com/supnode/supnode/supervisor"
)

// Sources provides the contents of files.
type Sources struct {
	Secrets map[string][]byte
	Env     map[string]string
	Bundle  func(sup.Digest) fs.FS

	Listable bool // everyone may list the directories
	Readable bool // everyone may read the files that have no mode and are not secrets
}

// Write creates dir and the files in it, owned by uid and gid unless those are -1. After an error,
// the caller must remove dir.
func Write(dir string, files map[string]sup.File, from Sources, uid, gid int) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	w := writer{Sources: from, dir: dir, room: sup.MaxFileBytes}
	if err := w.addAll(files); err != nil {
		return err
	}
	mode := fs.FileMode(0o711) // each file's mode decides who may read it
	if from.Listable {
		mode = 0o755
	}
	// The top directory is opened last, so that its owner cannot interfere with the other steps.
	for _, name := range slices.Backward(slices.Concat([]string{dir}, w.created)) {
		info, err := os.Lstat(name)
		if err == nil && info.IsDir() {
			err = os.Chmod(name, mode)
		}
		if err := errors.Join(err, os.Lchown(name, uid, gid)); err != nil {
			return err
		}
	}
	return nil
}

// Check returns the error that Write would report about the contents of the files. It writes nothing.
func Check(files map[string]sup.File, from Sources) error {
	w := writer{Sources: from, dry: true, room: sup.MaxFileBytes}
	return w.addAll(files)
}

// HasExecutable reports whether Write would create a file that can be executed.
func HasExecutable(files map[string]sup.File, from Sources) (found bool) {
	for _, f := range files {
		if mode, set := f.Perm(); set {
			found = found || mode&0o111 != 0
		} else if f.From != "" {
			_ = fs.WalkDir(from.Bundle(f.From), ".", func(_ string, d fs.DirEntry, err error) error { // Write reports errors
				if err == nil && d.Type().IsRegular() {
					info, err := d.Info()
					found = found || err == nil && info.Mode()&0o100 != 0
				}
				return err
			})
		}
	}
	return found
}

type writer struct {
	Sources
	dry     bool
	dir     string
	room    int      // bytes that may still be written
	created []string // parents before their entries
}

func (w *writer) addAll(files map[string]sup.File) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := w.add(name, files[name]); err != nil {
			return fmt.Errorf("files.%s: %w", name, err)
		}
	}
	return nil
}

func (w *writer) add(name string, f sup.File) error {
	switch {
	case f.Content != nil:
		return w.file(name, f, []byte(*f.Content), 0o600)
	case f.Secret != "":
		value, ok := w.Secrets[f.Secret]
		if !ok {
			return fmt.Errorf("the leader did not send secret %q", f.Secret)
		}
		return w.file(name, f, value, 0o600)
	}
	tree := w.Bundle(f.From)
	top, err := fs.ReadDir(tree, ".")
	if err == nil && len(top) == 1 && top[0].Type().IsRegular() && top[0].Name() == path.Base(name) {
		return w.copy(name, f, tree, top[0].Name(), 0o600)
	}
	return fs.WalkDir(tree, ".", func(entry string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		switch to := path.Join(name, entry); {
		case err != nil:
			return err
		case d.IsDir():
			return w.mkdir(to)
		case d.Type().IsRegular():
			return w.copy(to, f, tree, entry, 0o600|info.Mode()&0o100)
		default:
			target, err := fs.ReadLink(tree, entry)
			if err != nil {
				return err
			}
			return w.create(to, func(at string) error { return os.Symlink(target, at) })
		}
	})
}

func (w *writer) copy(name string, f sup.File, tree fs.FS, entry string, perm fs.FileMode) error {
	source, err := tree.Open(entry)
	if err != nil {
		return err
	}
	defer source.Close()
	data, err := io.ReadAll(io.LimitReader(source, int64(w.room)+1))
	if err != nil {
		return err
	}
	return w.file(name, f, data, perm)
}

// file writes a regular file. perm applies unless f sets a mode.
func (w *writer) file(name string, f sup.File, data []byte, perm fs.FileMode) (err error) {
	if f.Expand && len(data) <= w.room {
		if data, err = expand(data, w.Env, w.room, f.Secret != ""); err != nil {
			return fmt.Errorf("cannot expand %s: %w", path.Base(name), err)
		}
	}
	if w.room -= len(data); w.room < 0 {
		return bundle.ErrFilesTooLarge
	}
	if mode, ok := f.Perm(); ok {
		perm = mode
	} else if w.Readable && f.Secret == "" {
		perm |= perm&0o500>>3 | perm&0o500>>6
	}
	return w.create(name, func(at string) error {
		if err := os.WriteFile(at, data, 0o600); err != nil {
			return err
		}
		return os.Chmod(at, perm)
	})
}

func (w *writer) mkdir(name string) error {
	if name == "." || slices.Contains(w.created, filepath.Join(w.dir, name)) {
		return nil
	}
	return w.create(name, func(at string) error { return os.Mkdir(at, 0o700) })
}

// create adds one entry and its parents. No link is followed, because validation rejects a file
// inside another one.
func (w *writer) create(name string, write func(at string) error) error {
	if err := w.mkdir(path.Dir(name)); err != nil {
		return err
	}
	if len(w.created) == bundle.MaxFileEntries {
		return bundle.ErrFilesTooLarge
	}
	at := filepath.Join(w.dir, name)
	w.created = append(w.created, at)
	if w.dry {
		return nil
	}
	return write(at)
}
