package agent

import (
	"testing"

	"github.com/supnode/supnode/lease"
)

func TestF2LoopYieldsByOrdersAndNotByFrames(t *testing.T) {
	var orders orderCount
	for i, c := range []struct {
		frame lease.ToAgent
		want  bool
	}{
		{lease.ToAgent{Acks: make([]lease.Ack, maxOrders)}, false},
		{lease.ToAgent{Spawns: make([]lease.Spawn, maxOrders-1)}, false},
		{lease.ToAgent{Stops: make([]lease.Stop, 1)}, true},
		{lease.ToAgent{Spawns: make([]lease.Spawn, 1)}, false},
		{lease.ToAgent{Spawns: make([]lease.Spawn, maxOrders)}, true},
	} {
		if got := orders.yieldAfter(Received{Frame: c.frame}); got != c.want {
			t.Errorf("frame %d: yieldAfter = %t, want %t", i, got, c.want)
		}
	}
}
