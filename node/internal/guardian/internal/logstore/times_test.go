//go:build linux

package logstore

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

var stamps = regexp.MustCompile(`(?m)^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z) `)

// readAll reads a whole log, page by page.
func readAll(t *testing.T, l *Logs, q LogRead) string {
	t.Helper()
	text := ""
	for q.Lines = -1; ; {
		p, err := l.Read(t.Context(), q)
		switch {
		case err != nil || p.Lost:
			t.Fatalf("Read returned Lost = %t and the error %v, want no loss and no error", p.Lost, err)
		case len(p.Data) > MaxLogPage+len(stampForm)+1:
			t.Fatalf("Read returned %d bytes, want at most %d", len(p.Data), MaxLogPage+len(stampForm)+1)
		}
		text += string(p.Data)
		if q.From = p.Next; !p.More {
			return text
		}
	}
}

// Timestamps survive internal and external rotation. Lines written by other programs have none.
func TestLogTimestamps(t *testing.T) {
	dir, key := t.TempDir(), sup.Key{Supervisor: "a", Child: "w"}
	log := filepath.Join(dir, "a", "w.log")
	if err := os.MkdirAll(filepath.Dir(log), 0o750); err != nil {
		t.Fatal(err)
	}
	others := func(text string) {
		t.Helper()
		f, err := os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o640)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		fmt.Fprint(f, text)
	}
	others("old 1\nold 2\n")
	l := NewLogs(dir, LogConfig{MaxSize: 40}, hclog.NewNullLogger())
	began := time.Now().Truncate(time.Millisecond)
	for _, text := range []string{"a\nb\n", "hal", "f\n", "\n", "across the end of ", "a file\nc\n"} {
		c := OpenWriter(l, key)
		fmt.Fprint(c, text)
		c.flush()
		c.Release()
	}
	others("by another\n")
	c := OpenWriter(l, key)
	defer c.Release()
	fmt.Fprint(c, "d\n")
	c.flush()
	got := readAll(t, l, LogRead{Key: key, Times: true})
	for _, at := range stamps.FindAllStringSubmatch(got, -1) {
		switch when, err := time.Parse(time.RFC3339, at[1]); {
		case err != nil:
			t.Errorf("cannot parse the timestamp %q: %v", at[1], err)
		case when.Before(began) || when.After(time.Now()):
			t.Errorf("a line has the timestamp %v, want a time between %v and now", when, began)
		}
	}
	want := "old 1\nold 2\nT a\nT b\nT half\nT \nT across the end of a file\nT c\nby another\nT d\n"
	if got = stamps.ReplaceAllString(got, "T "); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if plain := readAll(t, l, LogRead{Key: key}); plain != strings.ReplaceAll(want, "T ", "") {
		t.Errorf("without times: %q", plain)
	}
	if err := os.Rename(log, rotated(log, 1)); err != nil { // as logrotate does
		t.Fatal(err)
	}
	fmt.Fprint(c, "e\n")
	c.flush()
	if got := stamps.ReplaceAllString(readAll(t, l, LogRead{Key: key, Times: true}), "T "); !strings.HasSuffix(got, "by another\nT d\nT e\n") {
		t.Errorf("moved away: %q", got)
	}
	if err := os.Truncate(log, 0); err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(c, "f\n")
	c.flush()
	if got := stamps.ReplaceAllString(readAll(t, l, LogRead{Key: key, Times: true}), "T "); !strings.HasSuffix(got, "by another\nT d\nT f\n") {
		t.Errorf("emptied: %q", got)
	}
}

// Timestamps of short lines outgrow the log, so their size also triggers rotation.
func TestTimestampFileIsBounded(t *testing.T) {
	l := NewLogs(t.TempDir(), LogConfig{MaxSize: MinLogSize}, hclog.NewNullLogger())
	c := OpenWriter(l, sup.Key{Supervisor: "a", Child: "w"})
	defer c.Release()
	for at := range int64(2 * MinLogSize / spanSize) {
		if _, _, err := c.append(piece{text: []byte("\n"), at: time.UnixMilli(at)}, 0, nil); err != nil {
			t.Fatal(err)
		}
	}
	for n, path := range []string{rotated(timesPath(c.path), 0), rotated(timesPath(c.path), 1)} {
		switch info, err := os.Stat(path); {
		case err != nil:
			t.Errorf("cannot stat the timestamp file %d: %v", n, err)
		case info.Size() > MinLogSize+timesHeader:
			t.Errorf("the timestamp file %d has %d bytes, want at most %d", n, info.Size(), MinLogSize+timesHeader)
		}
	}
}

// With lines and writes of random length, each line gets a timestamp and the text is unchanged.
func TestTimestampsPreserveText(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		l := NewLogs(t.TempDir(), LogConfig{MaxSize: 300_000, MaxFiles: 20}, hclog.NewNullLogger())
		key := sup.Key{Supervisor: "a", Child: "w"}
		c := OpenWriter(l, key)
		var wrote strings.Builder
		for range 200 {
			text := strings.Repeat("x", random.IntN(1+random.IntN(9000))) + strings.Repeat("\n", random.IntN(1+random.IntN(500)))
			wrote.WriteString(text)
			fmt.Fprint(c, text)
			c.flush() // so that a slow disk drops nothing
		}
		c.Release()
		got := readAll(t, l, LogRead{Key: key, Times: true})
		if lines := strings.Count(strings.TrimSuffix(wrote.String(), "\n"), "\n") + 1; len(stamps.FindAllString(got, -1)) != lines {
			t.Errorf("seed %d: %d lines have a timestamp, want %d", seed, len(stamps.FindAllString(got, -1)), lines)
		}
		if stamps.ReplaceAllString(got, "") != wrote.String() {
			t.Errorf("seed %d: the text changed", seed)
		}
	}
}

// A corrupt timestamp file does not prevent reading or writing the log.
func FuzzTimesOfALog(f *testing.F) {
	f.Add([]byte(nil), true)
	f.Add([]byte(timesMagic), false)
	f.Add(append(make([]byte, 3*spanSize), 0xff), true)
	f.Fuzz(func(t *testing.T, spans []byte, ours bool) {
		dir, key := t.TempDir(), sup.Key{Supervisor: "a", Child: "w"}
		l := NewLogs(dir, LogConfig{}, hclog.NewNullLogger())
		c := OpenWriter(l, key)
		defer c.Release()
		fmt.Fprint(c, "one\ntwo\n")
		c.flush()
		path := timesPath(c.path)
		if ours {
			header, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			spans = append(header[:timesHeader], spans...)
		}
		if err := os.WriteFile(path, spans, 0o640); err != nil {
			t.Fatal(err)
		}
		check := func(want string) {
			t.Helper()
			if got := readAll(t, l, LogRead{Key: key, Times: true}); regexp.MustCompile(`(?m)^\S*T\S*Z `).ReplaceAllString(got, "") != want {
				t.Errorf("the log with timestamps is %q, want %q once they are removed", got, want)
			}
		}
		check("one\ntwo\n")
		c.mu.Lock()
		c.close()
		c.mu.Unlock()
		fmt.Fprint(c, "three\n")
		c.flush()
		check("one\ntwo\nthree\n")
	})
}
