package upload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

func TestFilesThatCannotBeUploaded(t *testing.T) {
	dir := t.TempDir()
	for name, size := range map[string]int{"large": supervisor.MaxFileBytes + 1, "only/conf": 1} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, make([]byte, size), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for from, want := range map[string]string{"missing": "no such file", "large": "larger than 1MiB", "only": "list that file as conf/conf"} {
		_, _, err := Resolve([]byte(`{"command": "app", "files": {"conf": {"from": "`+from+`"}}}`), dir)
		if err == nil || !strings.HasPrefix(err.Error(), "files.conf.from: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", from, err, want)
		}
	}
}

func TestSharedPathIsReadOnce(t *testing.T) {
	u, reads := resolver{opened: map[localPath]supervisor.Digest{}}, 0
	for _, as := range []string{"", "", "conf", "conf"} {
		if _, err := u.resolve("dist", as, func(string, ...os.FileInfo) (*bundle.Source, error) { reads++; return &bundle.Source{}, nil }); err != nil {
			t.Fatal(err)
		}
	}
	if reads != 2 {
		t.Errorf("the path was read %d times, want once as a bundle and once as a file", reads)
	}
}
