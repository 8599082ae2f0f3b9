package logstore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

func TestIndexSelectsOneIncarnation(t *testing.T) {
	dir, key := t.TempDir(), sup.Key{Supervisor: "cron", Child: "job"}
	open := func() *Logs { return NewLogs(dir, LogConfig{MaxSize: MinLogSize}, hclog.NewNullLogger()) }
	write := func(index uint64, text string) {
		l := open()
		w := OpenWriter(l, key)
		w.BeginIndexed(sup.Incarnation{Gen: 1, Index: index})
		_, _ = w.Write([]byte(text))
		w.Release()
		Wait(l)
	}
	want := func(index uint64, want string) {
		t.Helper()
		got, q := "", LogRead{Key: key, Only: &sup.Incarnation{Gen: 1, Index: index}}
		for more := true; more; {
			p, err := open().Read(t.Context(), q)
			switch {
			case err != nil:
				t.Fatal(err)
			case p.Next == nil:
				got += "(unknown)"
			case p.Lost:
				got += "(lost)"
			}
			got, q.From, more = got+string(p.Data), p.Next, p.More
		}
		if got != want {
			t.Errorf("incarnation %d: got %d bytes %.40q, want %d bytes %.40q", index, len(got), got, len(want), want)
		}
	}
	long := strings.Repeat("long\n", MinLogSize/4)
	texts := []string{1: "first\n", 2: "", 3: long, 4: "last\n"}
	for i := 1; i < len(texts); i++ {
		write(uint64(i), texts[i])
	}
	for i := 1; i < len(texts); i++ {
		want(uint64(i), texts[i])
	}
	want(5, "(unknown)")
	machine.NeedBirthTimes(t, dir) // a new file can reuse the inode of a removed one
	write(5, long+long+long)
	want(1, "(lost)")

	write(6, "six\n")
	if err := os.Truncate(filepath.Join(dir, "cron", "job.log"), 0); err != nil {
		t.Fatal(err)
	}
	write(7, long[:40000])
	want(6, "(unknown)")
	want(7, long[:40000])
}

func TestFullIndexDropsItsOlderHalf(t *testing.T) {
	log, inc := filepath.Join(t.TempDir(), "job.log"), sup.Incarnation{Gen: 1, Index: 1}
	if err := os.WriteFile(indexPath(log), make([]byte, maxIndexEntries*indexEntrySize), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := addToIndex(log, begin{inc: inc}, false); err != nil {
		t.Fatal(err)
	}
	begins, err := indexed(log, inc, 0)
	switch info, _ := os.Stat(indexPath(log)); {
	case err != nil || len(begins) != 1:
		t.Errorf("indexed() = %v, %v; want one entry and no error", begins, err)
	case info.Size() > (maxIndexEntries/2+2)*indexEntrySize:
		t.Errorf("the index has %d bytes, want at most %d", info.Size(), (maxIndexEntries/2+2)*indexEntrySize)
	}
}

func TestIncarnationEndsAtSilentOneBeforeRotation(t *testing.T) {
	l, key := NewLogs(t.TempDir(), LogConfig{MaxSize: 10}, hclog.NewNullLogger()), sup.Key{Supervisor: "cron", Child: "job"}
	for i, text := range []string{"first\n", "", "third\n"} {
		w := OpenWriter(l, key)
		w.BeginIndexed(sup.Incarnation{Gen: 1, Index: uint64(i + 1)})
		_, _ = w.Write([]byte(text))
		w.Release()
		Wait(l)
	}
	p, err := l.Read(t.Context(), LogRead{Key: key, Only: &sup.Incarnation{Gen: 1, Index: 1}})
	if err != nil || string(p.Data) != "first\n" {
		t.Errorf("the first incarnation printed %q, %v, want only its own line", p.Data, err)
	}
}
