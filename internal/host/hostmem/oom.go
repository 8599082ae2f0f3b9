package hostmem

import (
	"os"
	"strconv"
	"strings"
)

// OOMScoreFile holds the adjustment by which the OOM killer prefers or spares this process.
const OOMScoreFile = "/proc/self/oom_score_adj"

// OOMScores returns the oom_score_adj of this process and the one for its commands. The kernel kills
// the largest process, counting each point as a thousandth of the memory. It therefore kills the node,
// and all commands with it, only if that uses half of the memory. Raising a score needs no privilege.
func OOMScores() (own, command int) {
	const margin, highest = 500, 1000
	text, _ := os.ReadFile(OOMScoreFile) // 0 without /proc
	own, _ = strconv.Atoi(strings.TrimSpace(string(text)))
	return own, min(max(own, 0)+margin, highest)
}
