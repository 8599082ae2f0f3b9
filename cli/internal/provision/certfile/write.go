package certfile

import (
	"bytes"
	"crypto/x509"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/supnode/supnode/internal/host/durable"
)

// Update applies WithRenewed to a file, which may be missing or a link.
func Update(path string, next *x509.Certificate) error {
	path, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	renewed := WithRenewed(text, next)
	if bytes.Equal(renewed, text) {
		return nil
	}
	return Write(path, renewed)
}

// Write replaces a file of certificates, which everyone may read.
func Write(path string, text []byte) error {
	return errors.Join(durable.WriteFile(path, text), os.Chmod(path, 0o644))
}
