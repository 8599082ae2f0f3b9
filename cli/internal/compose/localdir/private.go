package localdir

import (
	"fmt"
	"io/fs"
	"os"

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
