//go:build linux

package wire

import (
	"testing"

	"golang.org/x/sys/unix"
)

// Any message decodes to an order or an error.
func FuzzDecodeOrder(f *testing.F) {
	for _, o := range []Order{{Spawn: &Spawn{ID: 1, Path: "/bin/true", Args: []string{"true"}}, Acks: []uint64{1}}, {MemfdSize: 9}, {MemfdSize: -1, Ping: true}} {
		b, err := Encoder.Marshal(o)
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
		o, left, err := DecodeOrder(message, []int{memory})
		for _, fd := range left {
			unix.Close(fd)
		}
		if err == nil && (o.MemfdSize == 0) != (len(left) == 1) {
			t.Errorf("%+v, and %d descriptors are left", o, len(left))
		}
	})
}
