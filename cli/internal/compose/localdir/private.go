package localdir

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// IsPrivate reports whether other users cannot read a file.
func IsPrivate(info fs.FileInfo) bool { return info.Mode()&0o004 == 0 }

// ReadSecret reads a file that fits into a secret.
func ReadSecret(file string) ([]byte, error) {
	if info, err := os.Stat(file); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() || info.Size() > sup.MaxSecret {
		return nil, fmt.Errorf("%s is not a file of at most %d bytes", file, sup.MaxSecret)
	}
	return os.ReadFile(file)
}

// ReadFromHome is ReadSecret for a path that begins with ~/. It also returns the file's permissions.
func ReadFromHome(home, path string) ([]byte, fs.FileMode, error) {
	name, isOwn := strings.CutPrefix(path, "~/")
	if !isOwn || home == "" {
		return nil, 0, fs.ErrNotExist
	}
	info, err := os.Stat(filepath.Join(home, name))
	if err != nil {
		return nil, 0, err
	}
	value, err := ReadSecret(filepath.Join(home, name))
	return value, info.Mode().Perm(), err
}
