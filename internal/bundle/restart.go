package bundle

import (
	"errors"
	"os"
	"path/filepath"
)

// CheckStore returns an error if a store cannot be opened in dir.
func CheckStore(dir string) error {
	if _, err := os.ReadDir(dir); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// CheckCache returns an error if a cache cannot be opened in dir.
func CheckCache(dir string) error {
	if err := makeShared(dir); err != nil {
		return err
	}
	marker, err := os.OpenFile(filepath.Join(dir, "boot_id"), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(marker.Close(), CheckStore(dir), CheckExec(dir))
}

// RemoveCopy removes a copy that was made before a restart in place.
func RemoveCopy(dir string) error { return removeAll(dir) }
