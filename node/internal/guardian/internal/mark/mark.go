//go:build linux

// Package mark labels processes with their node and command, in attributes that descendants inherit.
//
// Ownership follows ancestry. The guardian is a subreaper, so every process of a command is at or
// below a child of the guardian, its root. A root is either a command's main process, known by its
// PID, or an orphan, known by its [Command] mark.
package mark

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"strconv"

	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"golang.org/x/sys/unix"
)

// Node identifies the processes of a node after its guardian has died. It is stored in the hard
// RLIMIT_LOCKS (ulimit -x), which is inherited and which Linux does not enforce.
type Node uint64

// markBits is the width of a mark. The higher bits keep the limit large and let a nested supnode,
// which cannot raise it, choose a lower value.
const markBits = 48

// OfNode is the mark of a node.
func OfNode(nodeID string) Node {
	sum := sha256.Sum256([]byte(nodeID))
	return Node(binary.BigEndian.Uint64(sum[:]) >> (64 - markBits))
}

// limitUnder returns the highest limit up to present that carries the mark, or 0.
func (m Node) limitUnder(present uint64) uint64 {
	present = min(present, 1<<62)
	above := present >> markBits
	if above<<markBits|uint64(m) > present {
		above--
	}
	if present < 1<<markBits || above == 0 {
		return 0
	}
	return above<<markBits | uint64(m)
}

// Set marks a process and its future descendants.
func (m Node) Set(pid int) error {
	var present unix.Rlimit
	if err := unix.Prlimit(pid, unix.RLIMIT_LOCKS, nil, &present); err != nil {
		return os.NewSyscallError("prlimit", err)
	}
	limit := m.limitUnder(present.Max)
	if limit == 0 {
		return errors.New("the hard limit of file locks (ulimit -H -x) is too low for process tracking; set it to unlimited")
	}
	return os.NewSyscallError("prlimit", unix.Prlimit(pid, unix.RLIMIT_LOCKS, &unix.Rlimit{Cur: min(present.Cur, limit), Max: limit}, nil))
}

// NodeIn extracts the mark from a hard limit.
func NodeIn(hard uint64) (Node, bool) {
	return Node(hard & (1<<markBits - 1)), hard >= 1<<markBits && hard <= 1<<62
}

// Limit returns the RLIMIT_LOCKS of a process, which may be a zombie, or zero if it is gone.
func Limit(pid int) (limit unix.Rlimit) {
	if err := unix.Prlimit(pid, unix.RLIMIT_LOCKS, nil, &limit); errors.Is(err, os.ErrPermission) {
		return parseLockLimit(proc.ReadFile(pid, "limits", make([]byte, 4096)))
	}
	return limit
}

// parseLockLimit parses /proc/PID/limits. It returns 0 for "unlimited".
func parseLockLimit(limits []byte) (limit unix.Rlimit) {
	_, line, _ := bytes.Cut(limits, []byte("\nMax file locks"))
	line, _, _ = bytes.Cut(line, []byte("\n"))
	if values := bytes.Fields(line); len(values) >= 2 {
		limit.Cur, _ = strconv.ParseUint(string(values[0]), 10, 64)
		limit.Max, _ = strconv.ParseUint(string(values[1]), 10, 64)
	}
	return limit
}

// Command identifies a command among those of one guardian. Commands have even marks, and their
// probes the next odd one. Zero means unmarked.
//
// The mark is stored in two attributes that survive fork, exec, setsid and setuid: the soft
// RLIMIT_LOCKS, which Linux does not enforce, and the timer slack. Anyone can read the limit, but su
// and runuser may reset it. They leave the slack alone, which only root can read.
type Command uint16

const (
	Probe Command = 1
	// defaultSlack is the kernel's default timer slack in nanoseconds.
	defaultSlack = 50_000
	// Multiples of roundSlack are not used as marks, because a person might configure such a slack.
	roundSlack = 100
)

// Inherit makes the calling thread's next child carry the mark.
func (m Command) Inherit() {
	if hard := OwnLimit(); hard >= uint64(m) {
		_ = unix.Setrlimit(unix.RLIMIT_LOCKS, &unix.Rlimit{Cur: hard - uint64(m), Max: hard})
	}
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, defaultSlack+uintptr(m), 0, 0, 0)
}

func OwnLimit() uint64 { return Limit(0).Max }

// ReadCommand returns the mark of a process whose guardian has the given hard RLIMIT_LOCKS.
func ReadCommand(pid int, hard uint64) Command {
	limit := Limit(pid)
	if _, marked := NodeIn(limit.Max); marked && limit.Max != hard {
		return 0 // marked by a nested supnode
	}
	if m := toCommandMark(hard - limit.Cur); m != 0 && limit.Max == hard {
		return m
	}
	return inSlack(pid)
}

// HasCommandSlack reports whether a process has a timer slack that only a guardian would choose. A
// slack that this process shares came from elsewhere, such as a supnode outside its container.
func HasCommandSlack(pid int) bool {
	m := inSlack(pid)
	const powerOfTwo = 1<<16 - defaultSlack // a person might configure that too
	return m%roundSlack != 0 && m != powerOfTwo && m != inSlack(os.Getpid())
}

func inSlack(pid int) Command {
	text, _ := os.ReadFile(proc.Path(pid, "timerslack_ns"))
	slack, _ := strconv.ParseUint(string(bytes.TrimSpace(text)), 10, 64)
	return toCommandMark(slack - defaultSlack)
}

func toCommandMark(n uint64) Command {
	if m := Command(n); uint64(m) == n {
		return m
	}
	return 0
}

// Pool allocates marks. It reuses them to keep the added timer slack negligible.
type Pool struct {
	last Command
	free []Command
}

func (p *Pool) Get() Command {
	if len(p.free) == 0 {
		p.last += 2
		if p.last%roundSlack == 0 {
			p.last += 2
		}
		return p.last
	}
	m := p.free[0]
	p.free = p.free[1:]
	return m
}

func (p *Pool) Put(m Command) {
	if m&Probe == 0 {
		p.free = append(p.free, m)
	}
}
