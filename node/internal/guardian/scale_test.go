//go:build linux

package guardian

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/daemon"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// The size of a command's descriptor table shows how many descriptors its fork had to copy.
func TestForkDoesNotCopyDescriptorsOfOtherCommands(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	if err := unix.CloseRange(math.MaxInt32, math.MaxInt32, 0); err != nil {
		t.Skip("close_range is unavailable: ", err)
	}
	r := newRig(t)
	tableSize := func() int {
		s := r.start(sleeper(nil))
		r.waitStarted(s)
		size, _ := proc.StatusValue(r.pid(s), "FDSize")
		return size
	}
	first := tableSize()
	for range first {
		r.waitStarted(r.start(sleeper(nil)))
	}
	if last := tableSize(); first == 0 || last != first {
		t.Errorf("descriptor table grew from %d to %d entries", first, last)
	}
}

// The Go runtime throws if it polls on a thread that lacks its descriptors. A thread that kept the
// lock would delay the node's next start.
func TestForkThreadsHavePollerButNotLock(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	pid := r.guardianPID(0)
	threads, err := proc.NumericEntries(proc.Path(pid, "task"))
	if err != nil {
		t.Fatal(err)
	}
	private := 0
	for _, tid := range threads {
		var files []string
		links, _ := filepath.Glob(proc.Path(pid, fmt.Sprintf("task/%d/fd/*", tid)))
		for _, link := range links {
			target, _ := os.Readlink(link)
			files = append(files, filepath.Base(target))
		}
		if !slices.Contains(files, "anon_inode:[eventpoll]") {
			t.Errorf("thread %d has no poller: %v", tid, files)
		}
		if !slices.Contains(files, "guardian.lock") {
			private++
		}
	}
	if unix.CloseRange(math.MaxInt32, math.MaxInt32, 0) == nil && private != daemon.ForkThreads {
		t.Errorf("%d threads do not hold the lock, want %d", private, daemon.ForkThreads)
	}
}

// sleepers starts a runner with n idle commands. restart restarts one of them.
func sleepers(b *testing.B, n int) (r *Runner, restart func() time.Duration) {
	dir, events, session := b.TempDir(), make(chan agent.Event, n+1), sup.Session{Gen: 1, Seq: 1}
	lock, err := Acquire(b.Context(), filepath.Join(dir, "lock"), 0)
	if err == nil {
		r, err = Start(Config{NodeID: uuid.NewV4().String(), DataDir: dir, Lock: lock, Allow: Allow{"/**"}},
			func(e agent.Event) { events <- e })
	}
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(r.Close)
	r.Lease(agent.Lease{Session: session, Deadline: boottime.Now() + int64(time.Hour), Fence: int64(time.Minute)})
	var last agent.Spawn
	start := func(i int) {
		last = spawnOf(session, fmt.Sprint("c", i), last.Inc.Index+1, Program{Command: "/bin/sleep", Args: []string{"1000"}})
		r.Spawn(last)
		if e, failed := (<-events).(agent.Ended); failed {
			b.Fatalf("command %d ended with %q, want it to start", i, e.Detail)
		}
	}
	for i := range n {
		start(i)
	}
	return r, func() time.Duration {
		began := time.Now()
		r.Kill(agent.Kill{Key: last.Key, Inc: last.Inc})
		<-events
		start(n)
		return time.Since(began)
	}
}

// BenchmarkRestart alternates between two runners, so that both see the same machine load.
func BenchmarkRestart(b *testing.B) {
	_, besideFew := sleepers(b, 20)
	_, besideMany := sleepers(b, 2000)
	var few, many []time.Duration
	for b.Loop() {
		few, many = append(few, besideFew()), append(many, besideMany())
	}
	for unit, times := range map[string][]time.Duration{"µs-beside-20": few, "µs-beside-2000": many} {
		slices.Sort(times)
		b.ReportMetric(float64(times[len(times)/2].Microseconds()), unit)
	}
}

func BenchmarkSnapshot1000(b *testing.B) {
	r, _ := sleepers(b, 1000)
	var before, after unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &before)
	for b.Loop() {
		if n := len(r.Snapshot()); n != 1000 {
			b.Fatalf("found %d commands", n)
		}
	}
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &after)
	b.ReportMetric(float64(after.Nano()-before.Nano())/1e6/float64(b.N), "cpu-ms/op")
}
