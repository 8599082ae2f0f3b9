//go:build linux

package guardian

import (
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// oomCounter tracks the host's OOM kill count, the only evidence of an OOM kill for a command
// without a memory limit.
type oomCounter struct {
	vmstat string // /proc/vmstat

	mu     sync.Mutex // guards the rest
	readAt time.Time
	count  uint64
}

// kills returns the count, cached for at most maxAge, or 0 if it is unavailable.
func (c *oomCounter) kills(maxAge time.Duration) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.readAt) < maxAge {
		return c.count
	}
	text, _ := os.ReadFile(c.vmstat)
	_, rest, _ := strings.Cut("\n"+string(text), "\noom_kill ")
	number, _, _ := strings.Cut(rest, "\n")
	c.count, _ = strconv.ParseUint(number, 10, 64)
	c.readAt = time.Now()
	return c.count
}

// These are the exit details of a SIGKILL that coincided with a kill for lack of memory.
const (
	outOfMemory  = "possibly killed by the kernel because the host ran out of memory for commands; the kernel" + picksLargest
	killedByNode = "possibly killed by the node because the host ran out of memory for commands; the node" + picksLargest
	picksLargest = " picks the largest, so if another command has grown, set limits.memory for that one; if none has, lower exec.memory_reserve"
)
