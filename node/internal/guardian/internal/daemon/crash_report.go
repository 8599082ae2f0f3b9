//go:build linux

package daemon

import (
	"bytes"
	"errors"
	"os"
	"strconv"
	"time"

	"github.com/supnode/supnode/internal/host/crash"
	"github.com/supnode/supnode/internal/host/hostmem"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// A child that crashed one node would crash the next, so the cluster must learn the cause before it
// reschedules anything (S46). The guardian outlives supnode: it reads the runtime's crash output or
// detects an OOM kill, and serves the result on the node's port.

const (
	// answerFor is how long the crash report is served. It outlasts an election and a lease.
	answerFor = time.Minute
	// successorPoll is the interval between checks for a new supnode process.
	successorPoll = 5 * time.Millisecond
	// endsWithin allows a killed process time to release its memory after closing its files.
	endsWithin = 500 * time.Millisecond
)

// cause returns the reason supnode crashed, or nil if it is alive or no child can be responsible.
func (w *reaper) cause() *sup.Crash {
	file := os.NewFile(wire.FDCrash, "crash")
	x := crash.Read(file)
	if x == nil && w.oomHistory.increased(oomKills()) && ends(wire.FDMain, endsWithin) {
		x = w.recentOOMKill()
		_ = crash.Note(file, x) // for the next supnode, in case the guardian dies too
	}
	return x
}

// recentOOMKill returns the crash that an OOM kill since the last pings would be, or nil if there was none.
func (w *reaper) recentOOMKill() *sup.Crash {
	if !w.oomHistory.increased(oomKills()) {
		return nil
	}
	x := &sup.Crash{Why: "killed by the OOM killer: no memory left", Memory: true}
	w.attributeOOM(x)
	return x
}

// oomHistory holds the OOM kill count at the last two pings. The older one is the baseline, because
// supnode may have been killed between sending a ping and the guardian handling it.
type oomHistory [2]uint64

func (t *oomHistory) record(killed uint64) { t[0], t[1] = t[1], killed }

func (t *oomHistory) increased(killed uint64) bool { return killed > t[0] }

// ends reports whether the process behind pidfd exits within the given time.
func ends(pidfd int, within time.Duration) bool {
	ended := []unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}
	for until := time.Now().Add(within); ; {
		n, err := unix.Poll(ended, int(max(0, time.Until(until))/time.Millisecond))
		if !errors.Is(err, unix.EINTR) { // children die at the same time, and Go's runtime signals its threads
			return err == nil && n == 1
		}
	}
}

// answer serves the crash report on the node's port until a new supnode process takes the lock.
func answer(x *sup.Crash, lock string) {
	words := rpc.LastWords(x)
	_ = unix.SetNonblock(wire.FDListener, true)
	for until := time.Now().Add(answerFor); time.Now().Before(until) && !locked(lock); {
		ready := []unix.PollFd{{Fd: wire.FDListener, Events: unix.POLLIN}}
		if n, err := unix.Poll(ready, int(successorPoll/time.Millisecond)); err != nil || n == 0 {
			continue
		}
		conn, _, err := unix.Accept4(wire.FDListener, unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK)
		if err != nil {
			continue
		}
		_, _ = unix.Write(conn, words) // fits in a new connection's send buffer
		_ = unix.Shutdown(conn, unix.SHUT_WR)
		unix.Close(conn)
	}
}

// locked reports whether a process holds or has recreated the guardian's lock file.
func locked(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return true
	}
	defer file.Close()
	return unix.Flock(int(file.Fd()), unix.LOCK_SH|unix.LOCK_NB) != nil
}

// oomKills returns the OOM kill count of supnode's cgroup or host.
func oomKills() (n uint64) {
	text := make([]byte, 64<<10) // /proc/vmstat is the longest
	length := 0
	for {
		n, err := unix.Pread(wire.FDMemory, text[length:], int64(length))
		if err != nil || n <= 0 {
			break
		}
		length += n
	}
	_, line, _ := bytes.Cut(text[:length], []byte("\noom_kill "))
	line, _, _ = bytes.Cut(line, []byte("\n"))
	n, _ = strconv.ParseUint(string(line), 10, 64)
	return n
}

// attributeOOM names the command that uses more than half of the memory. The kernel kills the
// largest single process, which may be supnode if the command has many small ones.
func (w *reaper) attributeOOM(x *sup.Crash) {
	used := map[*command]uint64{}
	for _, pid := range proc.PIDs() {
		if c := w.owner(pid); c != nil {
			resident, _ := proc.Memory(pid)
			used[c] += uint64(resident)
		}
	}
	limit := uint64(hostmem.Limit())
	for c, bytes := range used { // one at most
		if limit > 0 && bytes > limit/2 {
			x.Child, x.Incarnation, x.Behavior = c.key, c.inc, sup.ExecBehavior
		}
	}
}
