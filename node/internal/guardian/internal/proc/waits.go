//go:build linux

package proc

import (
	"bytes"
	"fmt"
	"runtime"
	"strconv"
	"time"
)

// Activity is a sample of how a group of processes has used the processors.
type Activity struct {
	At      time.Time
	cpu     time.Duration // of the processes, and of the descendants that they have reaped
	cores   int           // of the host
	threads map[int]threadActivity
}

type threadActivity struct {
	state byte
	// ran and delayed are the thread's times on a processor and in a run queue. The latter includes the time for
	// which a CPU quota has held it back. Both are 0 if the kernel has no schedstat.
	ran, delayed time.Duration
}

// ReadActivity samples processes and all their descendants. It can block while one of them loads a program.
func ReadActivity(roots []int) Activity {
	a := Activity{cores: runtime.NumCPU(), threads: map[int]threadActivity{}}
	buffer := make([]byte, 1024)
	for pending := roots; len(pending) > 0; pending = pending[1:] {
		pid := pending[0]
		s, found := ReadStat(pid)
		if _, seen := a.threads[pid]; seen || !found {
			continue
		}
		a.cpu += s.CPU + s.ChildCPU
		threads, _ := NumericEntries(Path(pid, "task"))
		for _, thread := range threads {
			a.threads[thread] = readThread(pid, thread, buffer)
		}
		pending = append(pending, Children(pid)...)
	}
	a.At = time.Now()
	return a
}

func readThread(pid, thread int, buffer []byte) (t threadActivity) {
	stat := ReadFile(pid, fmt.Sprintf("task/%d/stat", thread), buffer)
	if at := bytes.LastIndexByte(stat, ')') + len(") "); at < len(stat) {
		t.state = stat[at]
	}
	if f := bytes.Fields(ReadFile(pid, fmt.Sprintf("task/%d/schedstat", thread), buffer)); len(f) >= 2 {
		ran, _ := strconv.ParseInt(string(f[0]), 10, 64)
		delayed, _ := strconv.ParseInt(string(f[1]), 10, 64)
		t.ran, t.delayed = time.Duration(ran), time.Duration(delayed)
	}
	return t
}

// WaitedSince estimates how long the processes have waited for a processor or a disk since an earlier sample. The time
// that their work would take on an idle host never counts, so threads that only wait for each other have not waited.
func (a Activity) WaitedSince(before Activity) time.Duration {
	interval := a.At.Sub(before.At)
	var waited, busy time.Duration
	for id, t := range a.threads {
		wait := t.waitedSince(before.threads[id], interval)
		waited += wait
		busy += min(max(t.ran-before.threads[id].ran, 0)+wait, interval)
	}
	usableCores := max(min(float64(busy)/float64(max(interval, 1)), float64(a.cores)), 1)
	computed := time.Duration(float64(max(a.cpu-before.cpu, 0)) / usableCores)
	return max(min(waited, interval-computed), 0)
}

func (t threadActivity) waitedSince(before threadActivity, interval time.Duration) time.Duration {
	ran, delayed := max(t.ran-before.ran, 0), max(t.delayed-before.delayed, 0)
	switch {
	case t.state == 'D': // only the state shows a wait for the disk
		return interval
	case t.state != 'R':
		return delayed
	case ran == 0: // the kernel adds a delay only when it ends
		return interval
	}
	// The thread may be the latest of several short-lived ones, whose counters are gone, so it stands for them all.
	share := float64(delayed) / float64(ran+delayed)
	return max(delayed, time.Duration(share*float64(interval)))
}
