//go:build linux

package logstore

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
	sup "github.com/supnode/supnode/supervisor"

	"github.com/supnode/supnode/test/expect"
)

// Logs are removed by age, then by total size. Logs of running commands and other files are kept.
func TestOldLogsAreRemoved(t *testing.T) {
	now := time.Now()
	files := map[string]time.Duration{ // age of each, 1,000 bytes
		"pool/old.log": 40 * time.Hour, "pool/old.log.1": 50 * time.Hour, "pool/.old.log.times": 40 * time.Hour, "pool/.old.log.times.1": 50 * time.Hour,
		"pool/written.log": time.Hour, "pool/written.log.1": 50 * time.Hour, // written recently
		"pool/runs.log":  60 * time.Hour,
		"gone/db/d1.log": 45 * time.Hour,
		"pool/a.log":     20 * time.Hour, "pool/b.log": 10 * time.Hour,
		"pool/notes.txt": 99 * time.Hour,
	}
	for _, c := range []struct {
		name string
		max  int64
		left []string
	}{
		{"by age", 1 << 30, []string{"pool/a.log", "pool/b.log", "pool/notes.txt", "pool/runs.log", "pool/written.log", "pool/written.log.1"}},
		{"by size", 4000, []string{"pool/b.log", "pool/notes.txt", "pool/runs.log", "pool/written.log", "pool/written.log.1"}},
		{"running commands are kept", 1, []string{"pool/notes.txt", "pool/runs.log"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			for name, age := range files {
				path := filepath.Join(dir, name)
				if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, make([]byte, 1000), 0o640); err != nil {
					t.Fatal(err)
				}
				if err := os.Chtimes(path, now.Add(-age), now.Add(-age)); err != nil {
					t.Fatal(err)
				}
				if strings.HasSuffix(name, ".log") { // an index marks it as the node's
					expect.NoError(t, os.WriteFile(indexPath(path), nil, 0o640))
					expect.NoError(t, os.Chtimes(indexPath(path), now.Add(-age), now.Add(-age)))
				}
			}
			l := NewLogs(dir, LogConfig{MaxAge: 30 * time.Hour, MaxTotal: c.max}, hclog.NewNullLogger())
			defer OpenWriter(l, sup.Key{Supervisor: "pool", Child: "runs"}).Release()
			l.prune(t.Context(), now)
			var left []string
			if err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
				if err == nil && !d.IsDir() && filepath.Ext(path) != ".index" {
					left = append(left, strings.TrimPrefix(path, dir+"/"))
				}
				return err
			}); err != nil {
				t.Fatal(err)
			}
			slices.Sort(left)
			if d := cmp.Diff(c.left, left); d != "" {
				t.Errorf("the files left after prune differ (-want +got):\n%s", d)
			}
			if _, err := os.Stat(filepath.Join(dir, "gone")); !os.IsNotExist(err) {
				t.Errorf("empty directories were not removed: %v", err)
			}
		})
	}
}

func TestUndeletableLogIsReportedAndBlocksNoOther(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	stuck, next := filepath.Join(dir, "stuck.log"), filepath.Join(dir, "next.log")
	for _, path := range []string{filepath.Join(stuck, "content"), next} { // not even root can remove a directory with content
		if err := os.MkdirAll(path, 0o750); err != nil {
			t.Fatal(err)
		}
	}
	l := NewLogs(dir, LogConfig{MaxAge: time.Hour}, hclog.NewNullLogger())
	err := l.removeOldest([]*oldLog{
		{path: stuck, files: []string{stuck}, last: now.Add(-3 * time.Hour)},
		{path: next, files: []string{next}, last: now.Add(-2 * time.Hour)},
	}, 0, now)
	if err == nil || !strings.Contains(err.Error(), stuck) {
		t.Errorf("got %v, want a failure that names %s", err, stuck)
	}
	if _, err := os.Stat(next); !os.IsNotExist(err) {
		t.Errorf("the next log remains: %v", err)
	}
}

func TestOnlyLogsOfCommandsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	l := NewLogs(dir, LogConfig{MaxAge: time.Hour, MaxTotal: 1}, hclog.NewNullLogger())
	for child, output := range map[sup.ChildID]string{"silent": "", "chatty": "hello\n"} {
		w := OpenWriter(l, sup.Key{Supervisor: "pool", Child: child})
		w.Begin(sup.IncarnationOf(1))
		_, _ = w.Write([]byte(output))
		w.Release()
	}
	Wait(l)
	foreign := []string{dir + "/pool/audit.log", dir + "/pool/audit.log.1"}
	for _, path := range foreign {
		expect.NoError(t, os.WriteFile(path, []byte("a record\n"), 0o640))
	}
	l.prune(t.Context(), time.Now().Add(2*time.Hour))
	if left, _ := filepath.Glob(dir + "/pool/*"); !slices.Equal(left, foreign) {
		t.Errorf("the files are %q, want %q", left, foreign)
	}
}

func TestLogsAreKeptOnADiskOfUnknownSize(t *testing.T) {
	l := &Logs{dir: "/proc"} // it reports a size of zero, like some FUSE file systems
	if most := l.maxTotal(); most < 1<<40 {
		t.Errorf("logs are removed above %d bytes", most)
	}
}
