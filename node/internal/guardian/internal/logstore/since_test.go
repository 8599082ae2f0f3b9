//go:build linux

package logstore

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	sup "github.com/supnode/supnode/supervisor"
)

// A read since a time returns exactly the lines that a filter of the whole log would keep.
func TestSinceSkipsOnlyOlderLines(t *testing.T) {
	t.Parallel()
	key, random := sup.Key{Supervisor: "a", Child: "w"}, rand.New(rand.NewPCG(1, 2))
	l := NewLogs(t.TempDir(), LogConfig{MaxSize: 6000, MaxFiles: 100}, hclog.NewNullLogger())
	c := OpenWriter(l, key)
	defer c.Release()
	for range 60 {
		for last := time.Now().UnixMilli(); time.Now().UnixMilli() == last; {
			time.Sleep(200 * time.Microsecond)
		}
		fmt.Fprint(c, []string{"a\n", "b\nc\n", "part", "\n", strings.Repeat("long", 2000)}[random.IntN(5)])
		c.flush()
	}
	lines := strings.SplitAfter(strings.TrimSuffix(readAll(t, l, LogRead{Key: key, Times: true}), "\n"), "\n")
	timeOf := func(line string) int64 {
		at, err := time.Parse(stampForm, line[:len(stampForm)])
		if err != nil {
			t.Fatal(err)
		}
		return at.UnixMilli()
	}
	for since := timeOf(lines[0]) - 1; since <= timeOf(lines[len(lines)-1])+1; since++ {
		newer := lines
		for len(newer) > 0 && timeOf(newer[0]) < since {
			newer = newer[1:]
		}
		for _, n := range []int{0, 3, MaxLogLines} {
			p, err := l.Read(t.Context(), LogRead{Key: key, Times: true, Since: since, Lines: n})
			want := strings.Join(newer[max(0, len(newer)-n):], "")
			if got := strings.TrimSuffix(string(p.Data), "\n"); err != nil || got != want {
				t.Fatalf("the last %d lines since %d have %d bytes (%v), want %d", n, since, len(got), err, len(want))
			}
		}
	}
}
