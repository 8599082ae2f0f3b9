package store

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/test/expect"
)

// A log truncated at any point is rejected with an error.
func TestTruncatedLogIsRejected(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(Options{Dir: dir, Fatal: func(err error) { t.Error(err) }})
	if err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= 300; i++ {
		if err := s.Log().StoreLog(&raft.Log{Index: i, Term: 1, Data: make([]byte, 1000)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, LogFile)
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	for size := info.Size() / 2; size > 20_000; size /= 2 {
		if err := os.Truncate(path, size); err != nil {
			t.Fatal(err)
		}
		s, err := Open(Options{Dir: dir, Fatal: func(err error) { t.Error(err) }})
		if err == nil {
			s.Close()
			t.Fatalf("opened with %d of %d bytes", size, info.Size())
		}
		if !strings.Contains(err.Error(), "truncated") {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestDamagedNameIsRejected(t *testing.T) {
	for name, damaged := range map[string]string{"logs": "lows", "conf": "conv", termKey: "CurrentTurm"} {
		t.Run(name, func(t *testing.T) {
			o := Options{Dir: t.TempDir(), Fatal: func(err error) { t.Error(err) }}
			s, err := Open(o)
			expect.NoError(t, err)
			expect.NoError(t, s.Terms(nil).SetUint64([]byte(termKey), 2))
			expect.NoError(t, s.Log().StoreLog(&raft.Log{Index: 1, Term: 2}))
			expect.NoError(t, s.Close())
			b, err := os.ReadFile(Path(o.Dir))
			expect.NoError(t, err)
			expect.NoError(t, os.WriteFile(Path(o.Dir), bytes.ReplaceAll(b, []byte(name), []byte(damaged)), 0o600))
			for range 2 { // the first attempt must not hide the damage from the second
				if _, err := Open(o); err == nil || !strings.Contains(err.Error(), "is damaged") {
					t.Fatalf("Open returned %v", err)
				}
			}
		})
	}
}
