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

	mu    sync.Mutex // guards the rest
	at    time.Time
	count uint64
}

// killed returns the count, cached for at most the given time, or 0 if it is unavailable.
func (f *oomCounter) killed(within time.Duration) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.at) < within {
		return f.count
	}
	text, _ := os.ReadFile(f.vmstat)
	_, rest, _ := strings.Cut("\n"+string(text), "\noom_kill ")
	number, _, _ := strings.Cut(rest, "\n")
	f.count, _ = strconv.ParseUint(number, 10, 64)
	f.at = time.Now()
	return f.count
}

// outOfMemory is the exit detail of a SIGKILL that coincided with an OOM kill.
const outOfMemory = "possibly killed by the kernel because the host ran out of memory; see dmesg"
