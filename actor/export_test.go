package actor

import "unsafe"

// The parts of an idle actor, exported for the benchmark.
const (
	CellBytes = unsafe.Sizeof(cell{})
	SlotBytes = unsafe.Sizeof(slot{})
)
