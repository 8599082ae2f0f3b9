package actor

import (
	"context"
	"runtime/pprof"
	"strconv"
	"sync/atomic"
	"time"
)

// Profiler labels on actor goroutines and their descendants. They appear in profiles and crash
// tracebacks. The behavior label is always set; the others are set in init and Context.Go, and for
// timers, alarms and durable messages.
const (
	LabelBehavior    = "supnode.behavior"
	LabelChild       = "supnode.child"
	LabelIncarnation = "supnode.incarnation"
)

// behaviorInfo is shared by all cells of a behavior.
type behaviorInfo struct {
	Mailbox
	name   string
	times  chan time.Duration // has spare room, so that slow handlers are not dropped
	labels context.Context

	// For entities:
	lastPanic atomic.Pointer[handlerPanic]
	keysOf    atomic.Pointer[string] // the last supervisor whose children were found to be keys
}

func newBehaviorInfo(b Behavior) *behaviorInfo {
	set := b.Mailbox()
	if set.Size <= 0 {
		set.Size = DefaultMailbox
	}
	return &behaviorInfo{
		Mailbox: set, name: b.Name(), times: make(chan time.Duration, 2*maxHandlerTimes),
		labels: pprof.WithLabels(context.Background(), pprof.Labels(LabelBehavior, b.Name())),
	}
}

// label sets the child's profiler labels on the current goroutine.
func (c *cell) label() {
	pprof.SetGoroutineLabels(pprof.WithLabels(c.behavior.labels, pprof.Labels(
		LabelChild, c.slot.key.String(), LabelIncarnation, strconv.FormatUint(uint64(c.inc), 10))))
}
