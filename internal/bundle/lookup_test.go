package bundle

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestSourceLacks(t *testing.T) {
	dir := t.TempDir()
	err := errors.Join(os.Mkdir(filepath.Join(dir, "bin"), 0o755), os.WriteFile(filepath.Join(dir, "bin/app"), nil, 0o755),
		os.Symlink("bin", filepath.Join(dir, "current")))
	if err != nil {
		t.Fatal(err)
	}
	source, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"./bin/app": false, "current/app": false, "./app": true, "bin/ap": true, "currently/app": true} {
		if got := source.Lacks(name); got != want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
