//go:build linux

package guardian

import (
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A famine knows how many processes this host's kernel has killed for want of memory. That of a command without a limit says only that it
// was killed.
type famine struct {
	vmstat string // /proc/vmstat

	mu    sync.Mutex // guards the rest
	at    time.Time
	count uint64
}

// killed is the number as it was within a time before now; 0 where the kernel does not say.
func (f *famine) killed(within time.Duration) uint64 {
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

// outOfMemory is what may have ended a command that somebody killed.
const outOfMemory = "perhaps killed by the kernel, as this host ran out of memory meanwhile: see dmesg"
