package node

import (
	"fmt"
	"strings"
	"time"
)

// crashMemory is how long a crash counts as a problem.
const crashMemory = time.Hour

func (n *Node) recentCrash() []string {
	if c := n.crashes; c.Count > 0 && time.Since(c.At) < crashMemory {
		if strings.HasPrefix(c.Reason, "panic: ") { // its message may quote a program, and viewers see problems
			c.Reason = "a panic"
		}
		return []string{fmt.Sprintf("at %s it had %s", c.At.UTC().Format(time.RFC3339), c)}
	}
	return nil
}

func (n *Node) poisonedLog() []string {
	if !n.crashes.Poisoned {
		return nil
	}
	return []string{fmt.Sprintf("applying log entry %d panics, so it runs without its server; replace this server, or if all fail "+
		"at that entry, stop them and run `supnode raft recover DATA_DIR --before %[1]d`", n.crashes.Entry)}
}
