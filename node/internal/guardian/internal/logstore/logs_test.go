//go:build linux

package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/host/diskspace"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

func TestLogsRotateAndSurviveDiskErrors(t *testing.T) {
	dir := t.TempDir()
	l := NewLogs(dir, LogConfig{MaxSize: 20}, hclog.NewNullLogger())
	c := OpenWriter(l, sup.Key{Supervisor: "a/b", Child: "c.d"})
	for i := range 8 {
		fmt.Fprintf(c, "line %d..\n", i)
	}
	c.flush()
	read := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		return string(text)
	}
	for name, want := range map[string]string{
		"a/b/c.d.log":   "line 6..\nline 7..\n",
		"a/b/c.d.log.1": "line 4..\nline 5..\n",
		"a/b/c.d.log.2": "line 2..\nline 3..\n",
	} {
		if got := read(name); got != want {
			t.Errorf("after 8 lines, %s contains %q, want %q", name, got, want)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "a/b/c.d.log.3")); err == nil {
		t.Error("a fourth file is kept")
	}
	c.Release()
	if len(l.open) != 0 {
		t.Error("a log stays open")
	}

	l = NewLogs(dir, LogConfig{MaxSize: 20, MaxFiles: 1}, hclog.NewNullLogger())
	c = OpenWriter(l, sup.Key{Supervisor: "a/b", Child: "c.d"})
	fmt.Fprint(c, "the only file now\n")
	c.flush()
	c.Release()
	if read("a/b/c.d.log") != "the only file now\n" {
		t.Errorf("with MaxFiles = 1, the log contains %q, want only the new line", read("a/b/c.d.log"))
	}
	for n := 1; n < 4; n++ {
		if name := fmt.Sprintf("a/b/c.d.log.%d", n); read(name) != "" {
			t.Errorf("%s is kept", name)
		}
	}

	c = OpenWriter(l, sup.Key{Supervisor: "../../outside-logs", Child: "y"})
	fmt.Fprint(c, "out")
	c.flush()
	if l.Health().Lost != 3 {
		t.Error("a log leads out of the data directory")
	}
	c.Release()
	if left, _ := filepath.Glob(filepath.Join(dir, "../../outside-logs*")); len(left) > 0 {
		t.Error("a file outside the data directory")
	}
}

func TestLogsRotateBetweenLines(t *testing.T) {
	const maxSize = 400
	write := func(text string) (files []string) {
		dir := t.TempDir()
		c := OpenWriter(NewLogs(dir, LogConfig{MaxSize: maxSize, MaxFiles: 100}, hclog.NewNullLogger()), sup.Key{Supervisor: "a", Child: "b"})
		defer c.Release()
		for chunk := range slices.Chunk([]byte(text), 17) { // as from a buffer that knows no lines
			c.Write(chunk)
			c.flush()
		}
		for n := 0; ; n++ {
			content, err := os.ReadFile(rotated(c.path, n))
			if err != nil {
				break
			}
			files = slices.Insert(files, 0, string(content))
		}
		if got := strings.Join(files, ""); got != text || len(files) < 3 {
			t.Errorf("the %d files hold %q, want %q in at least three", len(files), got, text)
		}
		return files
	}
	for _, file := range write(strings.Repeat(strings.Repeat("x", 42)+"\n", 50)) {
		if !strings.HasSuffix(file, "\n") || len(file) > maxSize {
			t.Errorf("a file ends within a line, or is too long: %q", file)
		}
	}
	for _, file := range write(strings.Repeat("x", 10*maxSize)) {
		if len(file) > maxSize {
			t.Errorf("an endless line fills a file with %d bytes, want at most %d", len(file), maxSize)
		}
	}
}

// A sub-supervisor may have an id that is the name of its sibling's log.
func TestLogPathsAreUnique(t *testing.T) {
	l := NewLogs(t.TempDir(), LogConfig{}, hclog.NewNullLogger())
	seen := map[string]sup.Key{}
	for _, k := range []sup.Key{
		{Supervisor: "a", Child: "w"}, {Supervisor: "a/w", Child: "w"}, {Supervisor: "a/w.log", Child: "w"}, {Supervisor: "a/w.log.1", Child: "w"},
		{Supervisor: "a", Child: "w.log"}, {Supervisor: "a", Child: "w.log.1"}, {Supervisor: "a/w.log/x.log.2", Child: "-.log"}, {Supervisor: "a", Child: "w..1"},
	} {
		c := OpenWriter(l, k)
		fmt.Fprintf(c, "%s\n", k)
		c.flush()
		if other, twice := seen[c.path]; twice {
			t.Errorf("%s and %s have the log %s", k, other, c.path)
		}
		seen[c.path] = k
		for n := range 4 {
			if other, twice := seen[rotated(c.path, n)]; twice && other != k {
				t.Errorf("%s is rotated over %s", k, other)
			}
		}
		defer c.Release()
	}
	if h := l.Health(); h.Lost > 0 || h.Blocked > 0 {
		t.Errorf("Health() = %+v, want no lost output and no blocked log", h)
	}
	for path, k := range seen {
		if text, err := os.ReadFile(path); string(text) != fmt.Sprintf("%s\n", k) {
			t.Errorf("reading %s gives %q, %v; want only the line %q", path, text, err, k)
		}
	}
}

func TestBlockedLogOfSilentCommandRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		l := NewLogs(dir, LogConfig{}, hclog.NewNullLogger())
		path := filepath.Join(dir, "pool", "w1.log")
		expect.NoError(t, os.MkdirAll(path, 0o750))
		c := OpenWriter(l, sup.Key{Supervisor: "pool", Child: "w1"})
		defer c.Release()
		go l.Keep(t.Context())
		fmt.Fprint(c, "lost\n")
		afterRetries := func() LogHealth {
			time.Sleep(3 * retryInterval)
			synctest.Wait()
			return l.Health()
		}
		if h := afterRetries(); h.Blocked != 1 || h.Lost != 5 {
			t.Errorf("while the log is a directory: %+v", h)
		}
		expect.NoError(t, os.Remove(path))
		if h := afterRetries(); h.Blocked != 0 || h.Lost != 5 {
			t.Errorf("after the repair: %+v", h)
		}
		text, err := os.ReadFile(path)
		expect.NoError(t, err)
		if want := "supnode: 5 bytes of output are missing here: open " + path + ": is a directory\n"; string(text) != want {
			t.Errorf("the log is %q, want %q", text, want)
		}
	})
}

// With a single file, a rotation would delete the output of a command that has printed nothing new.
func TestRetryDoesNotRotate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		l := NewLogs(dir, LogConfig{MaxSize: MinLogSize, MaxFiles: 1}, hclog.NewNullLogger())
		path := filepath.Join(dir, "pool", "w1.log")
		expect.NoError(t, os.MkdirAll(path, 0o750))
		c := OpenWriter(l, sup.Key{Supervisor: "pool", Child: "w1"})
		defer c.Release()
		fmt.Fprint(c, "lost\n")
		synctest.Wait()

		full := strings.Repeat("x", MinLogSize) + "\n"
		expect.NoError(t, os.Remove(path))
		expect.NoError(t, os.WriteFile(path, []byte(full), 0o600))
		go l.Keep(t.Context())
		time.Sleep(3 * retryInterval)
		synctest.Wait()
		text, err := os.ReadFile(path)
		expect.NoError(t, err)
		if !strings.HasPrefix(string(text), full+"supnode: 5 bytes") {
			t.Errorf("the log has %d bytes, want the earlier %d and the notice", len(text), len(full))
		}
	})
}

// Dropped output is counted, logged once, shown in Health, and noted in the file after recovery.
func TestBlockedLogIsReported(t *testing.T) {
	dir := t.TempDir()
	var said strings.Builder
	l := NewLogs(dir, LogConfig{}, hclog.New(&hclog.LoggerOptions{Output: &said, Mutex: new(sync.Mutex)}))
	path := filepath.Join(dir, "pool", "w1.log")
	if err := os.MkdirAll(path, 0o750); err != nil {
		t.Fatal(err)
	}
	c := OpenWriter(l, sup.Key{Supervisor: "pool", Child: "w1"})
	c.Begin(sup.Incarnation{Gen: 1, Index: 1})
	for range 10 {
		fmt.Fprint(c, "lost\n")
		c.flush()
	}
	switch h := l.Health(); {
	case h.Blocked != 1 || h.Lost != 50:
		t.Errorf("Health() = %+v while the log is a directory, want 1 blocked log and 50 lost bytes", h)
	case !strings.Contains(h.Why, "w1.log: ") || !strings.Contains(h.Why, "is a directory"):
		t.Errorf(`the cause is %q, want it to contain "w1.log: " and "is a directory"`, h.Why)
	}
	if n := strings.Count(said.String(), "dropping output"); n != 1 {
		t.Errorf("warned %d times, want 1: %s", n, said.String())
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(c, "kept\n")
	c.flush()
	text, err := os.ReadFile(path)
	switch {
	case err != nil:
		t.Errorf("cannot read the recovered log: %v", err)
	case !strings.HasPrefix(string(text), "supnode: 50 bytes of output are missing here: open "):
		t.Errorf("the recovered log is %q, want it to begin with a note about 50 missing bytes", text)
	case !strings.HasSuffix(string(text), "is a directory\nkept\n"):
		t.Errorf(`the recovered log is %q, want it to end with the cause and the line "kept"`, text)
	}
	switch h := l.Health(); {
	case h.Blocked != 0 || h.Lost != 50:
		t.Errorf("Health() = %+v after the recovery, want no blocked log and 50 lost bytes", h)
	case !strings.Contains(said.String(), "writable again"):
		t.Errorf(`the node logged %q, want "writable again" in it`, said.String())
	}
	if err := errors.Join(os.MkdirAll(path+".2/x", 0o750), os.WriteFile(path+".1", nil, 0o640)); err != nil {
		t.Fatal(err)
	}
	l.config.MaxSize = 10
	fmt.Fprint(c, "lost\n")
	c.flush()
	if h := l.Health(); h.Blocked != 1 || !strings.Contains(h.Why, "w1.log.2") {
		t.Errorf("after a failed rotation: %+v", h)
	}
	c.Release()
	if h := l.Health(); h.Blocked != 0 || h.Lost != 55 {
		t.Errorf("after release: %+v", h)
	}
}

// A FIFO that is never read stands in for a hung disk.
func TestBlockedLogStallsWriterOnlyOnce(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	dir := t.TempDir()
	l := NewLogs(dir, LogConfig{}, hclog.NewNullLogger())
	c := OpenWriter(l, sup.Key{Supervisor: "pool", Child: "w1"})
	if err := errors.Join(os.Mkdir(filepath.Dir(c.path), 0o750), unix.Mkfifo(c.path, 0o640)); err != nil {
		t.Fatal(err)
	}
	reader, err := os.OpenFile(c.path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	if c.file, err = os.OpenFile(c.path, os.O_WRONLY, 0); err != nil {
		t.Fatal(err)
	}
	if c.opened, err = c.file.Stat(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for range 100 {
		_, _ = c.Write(make([]byte, 100_000))
	}
	if took := time.Since(began); took < stallFor || took > stallFor+10*time.Second {
		t.Errorf("10 MB took %v", took)
	}
	switch h := l.Health(); {
	case h.Blocked != 1 || h.Lost < 9<<20:
		t.Errorf("Health() = %+v while the disk hangs, want 1 blocked log and at least 9 MiB lost", h)
	case !strings.Contains(h.Why, "not responding"):
		t.Errorf(`the cause is %q, want it to contain "not responding"`, h.Why)
	}
	if err := errors.Join(os.Remove(c.path), reader.Close()); err != nil { // the disk recovers
		t.Fatal(err)
	}
	c.flush()
	fmt.Fprint(c, "kept\n")
	c.flush()
	switch text, err := os.ReadFile(c.path); {
	case err != nil:
		t.Errorf("cannot read the recovered log: %v", err)
	case !strings.Contains(string(text), "the disk is not responding\n"):
		t.Errorf(`the recovered log of %d bytes lacks "the disk is not responding", want that note`, len(text))
	case !strings.HasSuffix(string(text), "\x00kept\n"):
		t.Errorf(`the recovered log ends with %q, want a zero byte and the line "kept"`, text[max(0, len(text)-40):])
	}
	c.Release()
	l.work.Wait()
}

// Cursors remain valid across rotations and file boundaries.
func TestReadingLog(t *testing.T) {
	dir := t.TempDir()
	l := NewLogs(dir, LogConfig{MaxSize: 20}, hclog.NewNullLogger())
	key := sup.Key{Supervisor: "a", Child: "w"}
	read := func(q LogRead) LogPage {
		t.Helper()
		q.Key = key
		p, err := l.Read(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	early := read(LogRead{Lines: 0})
	switch {
	case early.Next == nil:
		t.Fatalf("Read before any output = %+v, want a position in Next", early)
	case len(early.Data) > 0 || early.Lost:
		t.Fatalf("Read before any output = %+v, want no data and no loss", early)
	}
	c := OpenWriter(l, key)
	defer c.Release()
	write := func(text string) {
		fmt.Fprint(c, text)
		c.flush()
	}
	c.Begin(sup.Incarnation{Gen: 1, Index: 1})
	write("line 0..\n")
	if p := read(LogRead{From: early.Next}); string(p.Data) != "line 0..\n" || p.Lost {
		t.Errorf("from before the file: %q %+v", p.Data, p)
	}
	after := read(LogRead{Lines: 0})
	for i := 1; i < 5; i++ {
		if i == 4 {
			c.Begin(sup.Incarnation{Gen: 1, Index: 7})
		}
		write(fmt.Sprintf("line %d..\n", i))
	}
	write("half")
	for lines, want := range map[int]string{
		0: "", 1: "half", 2: "line 4..\nhalf", 3: "line 3..\nline 4..\nhalf", 4: "line 2..\nline 3..\nline 4..\nhalf",
		6: "line 0..\nline 1..\nline 2..\nline 3..\nline 4..\nhalf", 99: "line 0..\nline 1..\nline 2..\nline 3..\nline 4..\nhalf", -1: "line 0..\nline 1..\nline 2..\nline 3..\nline 4..\nhalf",
	} {
		q, got, incarnations := LogRead{Lines: lines}, "", []uint64{}
		for more := true; more; {
			p := read(q)
			if more = p.More; p.Lost {
				t.Errorf("%d lines: %+v", lines, p)
			}
			got += string(p.Data)
			if len(p.Data) > 0 {
				incarnations = append(incarnations, p.Incarnation.Index)
			}
			q.From = p.Next
		}
		begun := []uint64{1, 7}
		if lines >= 0 && lines < 3 {
			begun = begun[1:]
		}
		if lines == 0 {
			begun = begun[1:]
		}
		if d := cmp.Diff(begun, incarnations); got != want || d != "" {
			t.Errorf("%d lines: %q %s", lines, got, d)
		}
	}
	p := read(LogRead{From: after.Next})
	switch {
	case string(p.Data) != "line 1..\nline 2..\nline 3..\n":
		t.Errorf("Read over a rotation returned %q, want lines 1 to 3, up to the next incarnation", p.Data)
	case p.Lost || !p.More:
		t.Errorf("Read over a rotation returned Lost = %t and More = %t, want false and true", p.Lost, p.More)
	}
	switch p = read(LogRead{From: p.Next}); {
	case string(p.Data) != "line 4..\nhalf":
		t.Errorf("Read of the second incarnation returned %q, want %q", p.Data, "line 4..\nhalf")
	case p.Lost || p.More:
		t.Errorf("Read of the second incarnation returned Lost = %t and More = %t, want both false", p.Lost, p.More)
	}
	machine.NeedBirthTimes(t, l.dir) // a new file can reuse the inode of a removed one
	write("\nline 5..\n")            // rotates
	if p := read(LogRead{From: p.Next}); string(p.Data) != "\nline 5..\n" || p.Lost {
		t.Errorf("resumed read: %q %+v", p.Data, p)
	}
	switch p := read(LogRead{From: after.Next}); {
	case !p.Lost:
		t.Error("Read from a position that was rotated away returned Lost = false, want true")
	case string(p.Data) != "line 2..\nline 3..\n" || p.Incarnation.Index != 1:
		t.Errorf("Read from a position that was rotated away returned %q of %v, want lines 2 and 3 of the index 1",
			p.Data, p.Incarnation)
	}
	begin := sup.Incarnation{Gen: 1, Index: 7}
	if p := read(LogRead{Begin: &begin}); string(p.Data) != "line 4..\nhalf\nline 5..\n" {
		t.Errorf("of an incarnation: %q", p.Data)
	}
	begin.Index++
	if p := read(LogRead{Begin: &begin}); p.Next != nil || len(p.Data) > 0 {
		t.Errorf("future incarnation: %+v", p)
	}

	l.config.MaxSize = DefaultLogSize
	write(strings.Repeat("x", MaxLogPage) + "\ny\n")
	p = read(LogRead{Lines: 2})
	if len(p.Data) != MaxLogPage || !p.More {
		t.Errorf("a page: %d bytes, more: %v", len(p.Data), p.More)
	}
	if p = read(LogRead{From: p.Next}); string(p.Data) != "\ny\n" || p.More {
		t.Errorf("the page after it: %q", p.Data)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if p = read(LogRead{From: p.Next}); len(p.Data) > 0 || p.Next == nil {
		t.Errorf("a log that was removed: %+v", p)
	}
}

// After logrotate removes, renames or truncates a log, new output goes to the original path.
func TestExternallyRotatedLogIsRecreated(t *testing.T) {
	l := NewLogs(t.TempDir(), LogConfig{MaxSize: 30}, hclog.NewNullLogger())
	c := OpenWriter(l, sup.Key{Supervisor: "a", Child: "w"})
	defer c.Release()
	for _, taken := range []struct {
		how  string
		take func() error
	}{
		{"removed", func() error { return os.Remove(c.path) }},
		{"removed with its directory", func() error { return os.RemoveAll(filepath.Dir(c.path)) }},
		{"moved away", func() error { return os.Rename(c.path, c.path+"-20260101") }},
		{"replaced", func() error {
			return errors.Join(os.WriteFile(c.path+".new", nil, 0o640), os.Rename(c.path+".new", c.path))
		}},
		{"emptied", func() error { return os.Truncate(c.path, 0) }},
	} {
		fmt.Fprint(c, "before, without an end")
		c.flush()
		if err := taken.take(); err != nil {
			t.Fatal(err)
		}
		c.Begin(sup.Incarnation{Gen: 1, Index: 1})
		fmt.Fprint(c, "after\n")
		c.flush()
		if text, err := os.ReadFile(c.path); string(text) != "after\n" {
			t.Errorf("after the log was %s, reading it gives %q, %v; want %q", taken.how, text, err, "after\n")
		}
		if err := os.Remove(c.path); err != nil {
			t.Fatal(err)
		}
	}
	if h := l.Health(); h.Lost > 0 {
		t.Errorf("Health() = %+v after the external rotations, want no lost output", h)
	}
}

// An unterminated last line must not merge with the next incarnation's output.
func TestIncarnationStartsOnNewLine(t *testing.T) {
	dir, key := t.TempDir(), sup.Key{Supervisor: "a", Child: "w"}
	for i, text := range []string{"half", "whole\n", "", "half again", "end"} {
		l := NewLogs(dir, LogConfig{}, hclog.NewNullLogger()) // as after a restart of supnode
		c := OpenWriter(l, key)
		c.Begin(sup.Incarnation{Gen: 1, Index: uint64(i + 1)})
		fmt.Fprint(c, text)
		c.flush()
		begin := sup.Incarnation{Gen: 1, Index: uint64(i + 1)}
		if p, err := l.Read(t.Context(), LogRead{Key: key, Begin: &begin}); err != nil || string(p.Data) != text {
			t.Errorf("run %d: %q %v", i, p.Data, err)
		}
		c.Release()
	}
	if text, err := os.ReadFile(filepath.Join(dir, "a", "w.log")); string(text) != "half\nwhole\nhalf again\nend" {
		t.Errorf("reading the log gives %q, %v; want each incarnation to begin on a new line", text, err)
	}
}

func TestReaderWaitsForOutput(t *testing.T) {
	l := NewLogs(t.TempDir(), LogConfig{}, hclog.NewNullLogger())
	key := sup.Key{Supervisor: "a", Child: "w"}
	pages := make(chan LogPage, 1)
	go func() {
		p, err := l.Read(t.Context(), LogRead{Key: key, Wait: time.Minute})
		if err != nil {
			t.Error(err)
		}
		pages <- p
	}()
	await.True(t, "the reader is waiting", func() bool { return len(l.places) == 1 })
	c := OpenWriter(l, key)
	fmt.Fprint(c, "news\n")
	p := <-pages
	switch {
	case p.Next == nil:
		t.Errorf("the waiting Read returned %+v, want a position in Next", p)
	case string(p.Data) != "" && string(p.Data) != "news\n":
		t.Errorf("the waiting Read returned %q, want nothing or %q", p.Data, "news\n")
	}
	c.flush()
	c.Release()
	if len(l.told) > 0 || len(l.places) > 0 {
		t.Error("the reader is still registered")
	}
	for range maxLogWaiters {
		l.places <- struct{}{}
	}
	began := time.Now()
	switch p, err := l.Read(t.Context(), LogRead{Key: key, From: p.Next, Wait: time.Minute}); {
	case err != nil:
		t.Errorf("Read beyond maxLogWaiters failed: %v", err)
	case time.Since(began) > 30*time.Second:
		t.Errorf("Read beyond maxLogWaiters took %v, want it not to wait", time.Since(began))
	case p.Next == nil:
		t.Errorf("Read beyond maxLogWaiters returned %+v, want a position in Next", p)
	}
}

func TestReadWaitsForTheFinalOutputOfACommand(t *testing.T) {
	for _, tc := range []struct {
		name             string
		exits, restarts  bool
		stalled          bool
		diskDelay, waits time.Duration
		want             string
	}{
		{name: "running", diskDelay: time.Second},
		{name: "exited", exits: true, diskDelay: time.Second, waits: time.Second, want: "result\n"},
		{name: "restarted", exits: true, restarts: true, diskDelay: time.Second, waits: time.Second, want: "result\n"},
		{name: "hung disk", exits: true, diskDelay: time.Hour, waits: finalOutputWait},
		{name: "output is already dropped", exits: true, stalled: true, diskDelay: time.Hour},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := NewLogs(t.TempDir(), LogConfig{}, hclog.NewNullLogger())
				defer Wait(l)
				key, inc := sup.Key{Supervisor: "job", Child: "main"}, sup.IncarnationOf(7)
				c := OpenWriter(l, key)
				c.stalled = tc.stalled
				c.writing = true // the goroutine below replaces the writer's own
				l.work.Go(func() {
					time.Sleep(tc.diskDelay)
					c.write()
				})
				c.Begin(inc)
				fmt.Fprint(c, "result\n")
				if tc.exits {
					c.Release()
				} else {
					defer c.Release()
				}
				if tc.restarts {
					defer OpenWriter(l, key).Release()
				}
				began := time.Now()
				for range 2 { // the second read must not wait again
					page, err := l.Read(t.Context(), LogRead{Key: key, Begin: &inc})
					expect.NoError(t, err)
					if waited := time.Since(began); string(page.Data) != tc.want || waited != tc.waits {
						t.Errorf("got %q after %v, want %q after %v", page.Data, waited, tc.want, tc.waits)
					}
				}
			})
		})
	}
}

// flush waits until all queued output is written or dropped.
func (c *Writer) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.writing {
		progress := c.progress
		c.mu.Unlock()
		<-progress
		c.mu.Lock()
	}
}

func TestLogsLeaveRoomForTheRaftLog(t *testing.T) {
	dir := machine.MountTmpfs(t, t.TempDir(), "size=2m")
	l := NewLogs(dir, LogConfig{}, hclog.NewNullLogger())
	c := OpenWriter(l, sup.Key{Supervisor: "a", Child: "b"})
	defer c.Release()
	fmt.Fprint(c, strings.Repeat("x", 3<<20))
	c.flush()
	switch disk, err := diskspace.Measure(dir); {
	case err != nil || disk.Free < 96<<10:
		t.Errorf("Measure() = %+v, %v after 3 MiB of output; want at least 96 KiB free", disk, err)
	case !strings.Contains(l.Health().Why, "not enough disk space"):
		t.Errorf(`the cause is %q, want it to contain "not enough disk space"`, l.Health().Why)
	}
	if err := os.Truncate(filepath.Join(dir, "a/b.log"), 0); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(c, "again")
	c.flush()
	if text, _ := os.ReadFile(filepath.Join(dir, "a/b.log")); !strings.HasSuffix(string(text), "are reserved\nagain\n") {
		t.Errorf("after space was freed: %q", text)
	}
}
