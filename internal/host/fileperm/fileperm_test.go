package fileperm

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFileWritePermissions(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "app")
	file, link := filepath.Join(dir, "worker"), filepath.Join(dir, "link")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, nil, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("worker", link); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		dir, file os.FileMode
		changed   string
		read      bool
	}{
		{0o755, 0o600, "", false},
		{0o755, 0o640, "", false}, // the group is this process's own
		{0o755, 0o644, "", true},
		{0o755, 0o666, file + " is writable by everybody (mode 0666)", true},
		{0o777, 0o600, dir + " is writable by everybody", false},
		{0o756, 0o600, "", false}, // others cannot enter it
		{0o753, 0o600, dir + " is writable by everybody", false},
		{0o777 | os.ModeSticky, 0o600, "", false},
	} {
		if err := os.Chmod(dir, c.dir); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(file, c.file); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{file, link} {
			if got := Changeable(path); (got == "") != (c.changed == "") || !strings.HasPrefix(got, c.changed) {
				t.Errorf("%v %v: %q, want %q", c.dir, c.file, got, c.changed)
			}
		}
		if got := Readable(file); (got != "") != c.read {
			t.Errorf("%v: %q", c.file, got)
		}
	}
	if got := Changeable(filepath.Join(dir, "none")); got != "" {
		t.Errorf("a file that is not there: %q", got)
	}
}
