package agent

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/rpc"
)

// No leader input crashes the agent, and its lease expires once grants stop.
func FuzzWhatALeaderSays(f *testing.F) {
	for _, said := range []lease.ToAgent{
		{Welcome: &lease.Welcome{Term: 2, Leader: "n3", Gen: 1, Current: session(1), Live: true, TTL: ttl, H: h}},
		{Welcome: &lease.Welcome{Refused: "no"}},
		{Registered: &lease.Registered{Nonce: 1, Session: session(9), Current: session(9)}},
		{Refused: &lease.Refused{Session: session(1), Gen: 1}},
		{Spawns: []lease.Spawn{{Session: session(1), Key: key("b"), Inc: inc(9), Behavior: "exec", ShutdownTimeout: -1}}, Stops: []lease.Stop{{Session: session(1), Key: key("a"), Inc: inc(5), Timeout: -1, Move: true}}},
		{Acks: []lease.Ack{{Key: key("a"), Inc: inc(5), Kind: fsm.ReportRunning}}, Farewell: &lease.Farewell{Done: true, StopInPlace: "x"}},
	} {
		b, err := rpc.Encode(said)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, said []byte) {
		var frame lease.ToAgent
		if rpc.Decode(said, &frame) != nil || frame.Grant != nil {
			return
		}
		r := leased(t, 1)
		r.run("a", 5)
		r.frame(frame)
		r.pass(2 * ttl)
		if r.m.hasLease() {
			t.Error("the agent holds a lease that was not granted")
		}
	})
}
