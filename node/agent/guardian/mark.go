//go:build linux

package guardian

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// nodeMark identifies the processes of a node after its guardian has died. It is stored in the hard
// RLIMIT_LOCKS (ulimit -x), which is inherited and which Linux does not enforce.
type nodeMark uint64

// markBits is the width of a mark. The higher bits keep the limit large and let a nested supnode,
// which cannot raise it, choose a lower value.
const markBits = 48

// markOf is the mark of a node.
func markOf(nodeID string) nodeMark {
	sum := sha256.Sum256([]byte(nodeID))
	return nodeMark(binary.BigEndian.Uint64(sum[:]) >> (64 - markBits))
}

// limitUnder returns the highest limit up to present that carries the mark, or 0.
func (m nodeMark) limitUnder(present uint64) uint64 {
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

// put marks a process and its future descendants.
func (m nodeMark) put(pid int) error {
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

// nodeMarkIn extracts the mark from a hard limit.
func nodeMarkIn(hard uint64) (nodeMark, bool) {
	return nodeMark(hard & (1<<markBits - 1)), hard >= 1<<markBits && hard <= 1<<62
}

// lockLimit returns the RLIMIT_LOCKS of a process, which may be a zombie, or zero if it is gone.
func lockLimit(pid int) (limit unix.Rlimit) {
	if err := unix.Prlimit(pid, unix.RLIMIT_LOCKS, nil, &limit); errors.Is(err, os.ErrPermission) {
		return parseLockLimit(readProc(pid, "limits", make([]byte, 4096)))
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
