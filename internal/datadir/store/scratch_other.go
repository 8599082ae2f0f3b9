//go:build !linux

package store

import "os"

// scratchFile returns a file without a name.
func scratchFile() (*os.File, error) {
	f, err := os.CreateTemp("", "supnode-copy-")
	if err == nil {
		_ = os.Remove(f.Name())
	}
	return f, err
}
