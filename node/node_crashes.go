package node

import (
	"cmp"
	"fmt"
	"time"
)

// crashHistory describes the crashes of a node that has a keeper, which holds it as a record.
type crashHistory struct {
	Count int
	// These describe the last crash.
	At     time.Time
	Reason string
	Trace  string // the path of its file, or "" if that could not be written
	// Entry is the log entry whose Apply panicked last, or 0. Poisoned means that it has done so twice, so
	// that the node runs without its server.
	Entry    uint64
	Poisoned bool
}

// String ends with the reason, because viewers do not get what follows "panic: ".
func (c crashHistory) String() string {
	return fmt.Sprintf("crash %d, with its trace in %s: %s", c.Count, cmp.Or(c.Trace, "the node's log"), c.Reason)
}
