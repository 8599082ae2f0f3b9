//go:build linux

package cgroup

import (
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// The kernel kills in a full cgroup only once it can evict nothing. Commands that keep reading their code into the
// last megabyte of cache always give it something to evict, and then stall for minutes. Lowering the cap below their
// other memory for a moment ends that: the kernel swaps if it can, and otherwise picks a victim.

const (
	// leastCache is the room for the cache below which commands can thrash.
	leastCache = 4 << 20
	// thrashingRefaults is how many evicted pages they must read again each second.
	thrashingRefaults = 256
	// thrashingStall is the share of the time for which they must wait for memory.
	thrashingStall = 0.2
	// thrashingFor is how long all that must hold.
	thrashingFor = 3 * time.Second
	// killPoll is how often endThrashing looks for the kernel's first kill.
	killPoll = 5 * time.Millisecond
	// maxLowered bounds the time for which it lowers the cap.
	maxLowered = 5 * time.Second
)

// thrashDetector finds commands that are stuck at their cap. It is pure.
type thrashDetector struct {
	since time.Time // when their cache became too small; zero while it is not
	then  memory    // at that time
}

func (d *thrashDetector) isThrashing(m memory, limit int64, now time.Time) bool {
	if m.held < limit-leastCache {
		d.since = time.Time{}
		return false
	}
	elapsed := now.Sub(d.since)
	if elapsed < thrashingFor {
		return false
	}
	rereads := float64(m.refaults-d.then.refaults) >= thrashingRefaults*elapsed.Seconds()
	stalls := m.stalled == unmeasured || (m.stalled-d.then.stalled).Seconds() >= thrashingStall*elapsed.Seconds()
	thrashes := !d.since.IsZero() && rereads && stalls
	d.since, d.then = now, m
	return thrashes
}

// endThrashing lowers the cap until the commands fit, or the kernel has killed one of them.
func (g *Tree) endThrashing(limit int64, m memory, quit <-chan struct{}) {
	g.log.Warn("the commands thrash at the cap of their memory; making the kernel swap or kill", "cap", sup.Size(limit))
	commands := &Group{dir: g.capped, fd: -1, log: g.log}
	kills := commands.count("memory.events", "oom_kill")
	g.writtenCap = 0
	defer g.setCap(limit)

	thread, done := make(chan int), make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		thread <- unix.Gettid()
		if err := forceCap(g.capped, m.held-capStep); err != nil {
			g.log.Debug("cannot lower the cap of the commands' memory", "error", err)
		}
	}()
	writer, deadline := <-thread, time.Now().Add(maxLowered)
	check := time.NewTicker(killPoll)
	defer check.Stop()
	for {
		select {
		case <-done:
			return
		case <-quit:
			quit, deadline = nil, time.Now()
		case <-check.C:
		}
		if commands.count("memory.events", "oom_kill") > kills || time.Now().After(deadline) {
			g.setCap(limit + headroom)                          // the victim can be slow to exit
			_ = unix.Tgkill(unix.Getpid(), writer, unix.SIGURG) // Go ignores a spurious one
		}
	}
}

// forceCap sets memory.max, and makes the kernel reclaim and kill until the cgroup fits or the thread gets a signal.
// Recent kernels skip that if the file has O_NONBLOCK, which package os sets.
func forceCap(dir string, bytes int64) error {
	fd, err := unix.Open(filepath.Join(dir, "memory.max"), unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	_, err = unix.Write(fd, strconv.AppendInt(nil, bytes, 10))
	return err
}
