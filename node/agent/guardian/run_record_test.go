//go:build linux

package guardian

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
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
		if n := readRunRecord(path); n != nil && n.socketDir() != filepath.Join(dir, id) {
			t.Errorf("unexpected socket directory %s", n.socketDir())
		}
	})
}

// Any message decodes to an order or an error.
func FuzzDecodeOrder(f *testing.F) {
	for _, o := range []order{{Spawn: &spawn{ID: 1, Path: "/bin/true", Args: []string{"true"}}, Acks: []uint64{1}}, {MemfdSize: 9}, {MemfdSize: -1, Ping: true}} {
		b, err := encoder.Marshal(o)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, b)
	}
	f.Fuzz(func(t *testing.T, message, elsewhere []byte) {
		memory, err := unix.MemfdCreate("order", unix.MFD_CLOEXEC)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = unix.Write(memory, elsewhere)
		o, left, err := decodeOrder(message, []int{memory})
		for _, fd := range left {
			unix.Close(fd)
		}
		if err == nil && (o.MemfdSize == 0) != (len(left) == 1) {
			t.Errorf("%+v, and %d descriptors are left", o, len(left))
		}
	})
}
