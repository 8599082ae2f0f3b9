package fsm

import "runtime"

const (
	// maxStackDepth is far above the recursion through a tree of sup.MaxDepth levels.
	maxStackDepth      = 10_000
	editsPerStackCheck = 1 << 14
)

// checkStackDepth turns runaway recursion into a panic, which is logged with its entry. A stack
// overflow would end the process without that.
func (tx *txn) checkStackDepth() {
	tx.edits++
	if tx.edits%editsPerStackCheck == 0 && runtime.Callers(maxStackDepth, make([]uintptr, 1)) > 0 {
		panic("fsm: apply: unbounded recursion")
	}
}
