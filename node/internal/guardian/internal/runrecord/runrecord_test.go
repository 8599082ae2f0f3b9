//go:build linux

package runrecord

import (
	"os"
	"path/filepath"
	"testing"
)

// A corrupt record must not make remove delete anything but the node's socket directory.
func FuzzReadRunRecord(f *testing.F) {
	const id = "31467720-088b-41b0-a1df-ef2763935826"
	f.Add([]byte(`{"data_dir": "/data", "node_id": "` + id + `", "pid": 7, "start": 8}`))
	f.Add([]byte(`{"node_id": ".."}`))
	f.Add([]byte(`{"node_id": "../` + id + `"}`))
	f.Add([]byte(`{"node_id": `))
	f.Fuzz(func(t *testing.T, text []byte) {
		dir := t.TempDir()
		path := filepath.Join(dir, "ab-"+id+".json")
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if n := Read(path); n != nil && n.SocketDir() != filepath.Join(dir, id) {
			t.Errorf("unexpected socket directory %s", n.SocketDir())
		}
	})
}
