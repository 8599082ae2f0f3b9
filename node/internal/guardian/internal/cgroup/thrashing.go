//go:build linux

package cgroup

import (
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// The kernel kills in a full cgroup only once it can evict nothing. Commands that keep reading their code into the
// last megabyte of cache always give it something to evict, and then stall for minutes. The node then makes the kernel
// swap, and kills the largest process if that fails.
//
// A lower memory.max would make the kernel do both. But the kernel then kills until the cgroup fits, and overlooks a
// victim with several threads while it is exiting. So it can also kill the second largest process.

const (
	// leastCache is the room for the cache below which commands can thrash. Node.js and PostgreSQL begin
	// to at about 11 MiB, and Java at 14 MiB, while large copies stall harmlessly with 38 MiB. It must not
	// exceed headroom, or lowering the cap could get a steady app killed.
	leastCache = 16 << 20
	// thrashingRefaults is how many evicted pages they must read again each second.
	thrashingRefaults = 256
	// thrashingStall is the share of the time for which they must wait for memory.
	thrashingStall = 0.2
	// thrashingFor is how long all that must hold.
	thrashingFor = 3 * time.Second
	// reclaimWithin bounds an attempt to make the kernel swap, and reclaimPause follows it.
	reclaimWithin, reclaimPause = 2 * time.Second, 100 * time.Millisecond
	// killExplainsFor is how long a kill counts as the possible cause of an exit.
	killExplainsFor = 30 * time.Second
)

// thrashDetector finds commands that are stuck at their cap. It is pure.
type thrashDetector struct {
	since time.Time // when their cache became too small; zero while it is not
	then  memory    // at that time
}

func (d *thrashDetector) isThrashing(m memory, limit int64, now time.Time) bool {
	if m.held <= limit-leastCache {
		d.since = time.Time{}
		return false
	}
	elapsed := now.Sub(d.since)
	if elapsed < thrashingFor {
		return false
	}
	rereads := float64(m.refaults-d.then.refaults) >= thrashingRefaults*elapsed.Seconds()
	stalls := m.stalled == unmeasured || (m.stalled-d.then.stalled).Seconds() >= thrashingStall*elapsed.Seconds()
	thrashes := !d.since.IsZero() && rereads && stalls && m.ooms == d.then.ooms // the kernel may be killing already
	d.since, d.then = now, m
	return thrashes
}

// endThrashing makes the kernel swap, or else kills the largest process. It reports whether it has killed.
// limit is the regular cap.
func (g *Tree) endThrashing(limit int64, m memory, quit <-chan struct{}) bool {
	g.log.Warn("the commands thrash at the cap of their memory; making the kernel swap", "cap", sup.Size(limit))
	proc := os.DirFS("/proc")
	first, found := largestProcess(proc, g.capped, limit)
	// One attempt proves little: a signal ends it early, a disk can be slow, and a larger process may be exiting.
	for range 2 {
		after, err := g.reclaim(m.held-capStep, quit)
		if err != nil {
			g.log.Warn("cannot make the kernel swap", "error", err)
			return false
		}
		if !isStuck(m, after) {
			return false
		}
		select {
		case <-quit:
			return false
		case <-time.After(reclaimPause):
		}
	}
	v, _ := largestProcess(proc, g.capped, limit)
	after, err := readMemory(os.DirFS("/"), g.capped)
	if !found || v.pid != first.pid || err != nil || !isStuck(m, after) {
		return false
	}

	g.log.Warn("the commands cannot swap; killing the largest process", "pid", v.pid, "size", sup.Size(v.size))
	g.setCap(limit + headroom) // otherwise the kernel can kill another process while this one exits
	previous := g.killedAt.Swap(new(time.Now()))
	if err := v.kill(); err != nil {
		g.killedAt.Store(previous)
		g.log.Warn("cannot kill the largest process", "pid", v.pid, "error", err)
		return false
	}
	return true
}

// isStuck reports whether the commands have freed no memory between two readings, and have not begun to.
func isStuck(before, after memory) bool {
	return before.held-after.held < capStep/2 && after.swapped-before.swapped < capStep/2 && after.ooms == before.ooms
}

// HasJustKilled reports whether the node has recently killed a process because the commands thrashed.
func (g *Tree) HasJustKilled() bool {
	at := g.killedAt.Load()
	return at != nil && time.Since(*at) < killExplainsFor
}

// reclaim makes the kernel evict and swap until the commands fit into a size, and then measures them.
// It uses memory.high, which kills nothing.
func (g *Tree) reclaim(bytes int64, quit <-chan struct{}) (memory, error) {
	defer write(g.capped, "memory.high", "max")
	thread, done := make(chan int), make(chan error)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		thread <- unix.Gettid()
		done <- setHigh(g.capped, bytes)
	}()
	writer, interrupt := <-thread, time.After(reclaimWithin)
	for {
		select {
		case err := <-done:
			if err != nil {
				return memory{}, err
			}
			return readMemory(os.DirFS("/"), g.capped)
		case <-quit:
			quit = nil
		case <-interrupt:
		}
		_ = unix.Tgkill(unix.Getpid(), writer, unix.SIGURG) // Go ignores a spurious one
		interrupt = time.After(maxPoll)
	}
}

// setHigh sets memory.high, and makes the kernel reclaim until the cgroup fits, nothing is left to reclaim, or the
// thread gets a signal. Recent kernels skip that if the file has O_NONBLOCK, which package os sets.
func setHigh(dir string, bytes int64) error {
	fd, err := unix.Open(filepath.Join(dir, "memory.high"), unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	_, err = unix.Write(fd, strconv.AppendInt(nil, bytes, 10))
	return err
}
