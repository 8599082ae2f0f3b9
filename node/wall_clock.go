package node

import (
	"context"
	"time"

	"github.com/supnode/supnode/node/internal/consensus/agreedtime"
)

// now returns the time that the alarms of local actors follow.
func (n *Node) now() time.Time {
	offset, _ := agreedtime.Offset(n.clock)
	return time.Now().Add(offset)
}

// followClockSteps resets the timers of alarms after each step, until ctx is done.
func (n *Node) followClockSteps(ctx context.Context) {
	for _, stepped := agreedtime.Offset(n.clock); stepped != nil; {
		select {
		case <-ctx.Done():
			return
		case <-stepped:
		}
		_, stepped = agreedtime.Offset(n.clock)
		n.actors.ClockStepped()
	}
}
