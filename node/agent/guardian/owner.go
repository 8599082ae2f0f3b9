//go:build linux

package guardian

import (
	"bytes"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Process ownership follows ancestry. The guardian is a subreaper, so every process of a command is
// at or below a child of the guardian, its root. A root is either a command's main process, known by
// its PID, or an orphan, known by the commandMark that it inherited.

// commandMark identifies a command among those of one guardian. Commands have even marks, and their
// probes the next odd one. Zero means unmarked.
//
// The mark is stored in two attributes that survive fork, exec, setsid and setuid: the soft
// RLIMIT_LOCKS, which Linux does not enforce, and the timer slack. Anyone can read the limit, but su
// and runuser may reset it. They leave the slack alone, which only root can read.
type commandMark uint16

const (
	probeMark commandMark = 1
	// defaultSlack is the kernel's default timer slack in nanoseconds.
	defaultSlack = 50_000
)

// inherit makes the calling thread's next child carry the mark.
func (m commandMark) inherit() {
	if hard := ownLockLimit(); hard >= uint64(m) {
		_ = unix.Setrlimit(unix.RLIMIT_LOCKS, &unix.Rlimit{Cur: hard - uint64(m), Max: hard})
	}
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, defaultSlack+uintptr(m), 0, 0, 0)
}

func ownLockLimit() uint64 { return lockLimit(0).Max }

// readCommandMark returns the mark of a process whose guardian has the given hard RLIMIT_LOCKS.
func readCommandMark(pid int, hard uint64) commandMark {
	limit := lockLimit(pid)
	if _, marked := nodeMarkIn(limit.Max); marked && limit.Max != hard {
		return 0 // marked by a nested supnode
	}
	if m := toCommandMark(hard - limit.Cur); m != 0 && limit.Max == hard {
		return m
	}
	text, _ := os.ReadFile(procPath(pid, "timerslack_ns"))
	slack, _ := strconv.ParseUint(string(bytes.TrimSpace(text)), 10, 64)
	return toCommandMark(slack - defaultSlack)
}

func toCommandMark(n uint64) commandMark {
	if m := commandMark(n); uint64(m) == n {
		return m
	}
	return 0
}

// markPool allocates marks. It reuses them to keep the added timer slack negligible.
type markPool struct {
	last commandMark
	free []commandMark
}

func (p *markPool) get() commandMark {
	if len(p.free) == 0 {
		p.last += 2
		return p.last
	}
	m := p.free[0]
	p.free = p.free[1:]
	return m
}

func (p *markPool) put(m commandMark) {
	if m&probeMark == 0 {
		p.free = append(p.free, m)
	}
}

// maxAncestors bounds the steps of rootOf.
const maxAncestors = 256

// rootOf returns the child of guardian that pid is or descends from, or 0.
func rootOf(pid, guardian int) int {
	at := pid
	for range maxAncestors {
		s, found := readStat(at)
		switch {
		case !found && at != pid:
			at = pid // an ancestor just exited, so pid was reparented
		case !found || s.parent == 0:
			return 0
		case s.parent == guardian:
			return at
		default:
			at = s.parent
		}
	}
	return 0
}

// rootOwner returns the command or probe of a child of the guardian, or nil if it has lost its mark.
func (w *reaper) rootOwner(root int) *command {
	if c := w.leaders[root]; c != nil {
		return c
	}
	c := w.owners[root]
	if c == nil {
		if c = w.marks[readCommandMark(root, ownLockLimit())]; c != nil {
			w.owners[root] = c
		}
	}
	return c
}

// owner returns the command or probe that a process belongs to, or nil.
func (w *reaper) owner(pid int) *command {
	if root := rootOf(pid, os.Getpid()); root != 0 {
		return w.rootOwner(root)
	}
	return nil
}

// currentGuardian returns the guardian, or nil while it is being restarted.
func (r *Runner) currentGuardian() *guardian {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.guardian
}

// track records the main process and mark of a running command.
func (r *Runner) track(c *task, pid int, mark commandMark) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPID[c.pid] == c {
		delete(r.byPID, c.pid)
	}
	c.pid, c.mark = pid, mark
	r.byPID[pid], r.byMark[mark] = c, c
}

// untrack undoes track. The PID and the mark may already have been reused.
func (r *Runner) untrack(c *task) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPID[c.pid] == c {
		delete(r.byPID, c.pid)
	}
	if r.byMark[c.mark] == c {
		delete(r.byMark, c.mark)
	}
}

// rootOwner returns the task of a child of g, or nil. Probes count as part of their command.
func (r *Runner) rootOwner(g *guardian, root int) *task {
	pid := root
	if r.config.Isolation == PIDNamespace {
		pid = pidWithin(root)
	}
	r.mu.Lock()
	c := r.byPID[pid]
	r.mu.Unlock()
	if c != nil {
		return c
	}
	mark := readCommandMark(root, g.lockLimit)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byMark[mark&^probeMark]
}

// owner returns the task that a process belongs to, or nil.
func (r *Runner) owner(pid int) *task {
	if g := r.currentGuardian(); g != nil {
		if root := rootOf(pid, g.process.Pid); root != 0 {
			return r.rootOwner(g, root)
		}
	}
	return nil
}

// processes lists the processes of a task, parents first.
func (r *Runner) processes(c *task) (list []int) {
	g := r.currentGuardian()
	if g == nil {
		return nil
	}
	for _, root := range childrenOf(g.process.Pid) {
		if r.rootOwner(g, root) == c {
			list = append(list, root)
		}
	}
	for i := 0; i < len(list); i++ {
		list = append(list, childrenOf(list[i])...)
	}
	return list
}
