//go:build linux

package mark

import (
	"fmt"
	"os"
	"testing"
)

func TestMarks(t *testing.T) {
	const unlimited, m = ^uint64(0), Node(5)
	for _, c := range []struct{ present, limit uint64 }{
		{unlimited, 1<<62 - 1<<markBits + 5},
		{1<<62 - 1<<markBits + 5, 1<<62 - 1<<markBits + 5}, // the same node again
		{1<<62 - 1<<markBits + 4, 1<<62 - 2<<markBits + 5}, // nested under another node
		{1<<markBits + 5, 1<<markBits + 5},
		{1<<markBits + 4, 0},
		{1000, 0},
		{0, 0},
	} {
		if limit := m.limitUnder(c.present); limit != c.limit {
			t.Errorf("under %x: %x, want %x", c.present, limit, c.limit)
		}
		text := fmt.Sprintf("Max x  1 2 y\nMax file locks            17                   %-20d locks     \nMax z  3 4 z\n", c.limit)
		switch got, marked := NodeIn(parseLockLimit([]byte(text)).Max); {
		case marked != (c.limit != 0):
			t.Errorf("the limit %x is read as marked: %t, want %t", c.limit, marked, c.limit != 0)
		case marked && got != m:
			t.Errorf("the limit %x is read as the mark %v, want %v", c.limit, got, m)
		}
	}
}

func FuzzMarkIn(f *testing.F) {
	own, _ := os.ReadFile("/proc/self/limits")
	f.Add(own)
	f.Add([]byte("\nMax file locks 1 281474976710661 locks"))
	f.Add([]byte("\nMax file locks"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if m, marked := NodeIn(parseLockLimit(text).Max); marked && m >= 1<<markBits {
			t.Errorf("the limits %q give the mark %x, want at most %d bits", text, m, markBits)
		}
	})
}
