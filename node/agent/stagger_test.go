package agent

import (
	"slices"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

func TestHelloListsChildrenUnlessDigestMatches(t *testing.T) {
	session, k, inc := sup.Session{Gen: 1, Seq: 1}, sup.Key{Supervisor: "s", Child: "c"}, sup.Incarnation{Gen: 1, Index: 9}
	var want fsm.SlotDigest
	want.Add(k, inc)
	for _, matched := range []bool{true, false} {
		m := New(Config{Gen: 1, Lease: fsm.Lease{TTL: 3e9, H: 5e8}})
		m.session, m.deadline, m.stagger = session, 3e9, 5e7
		ended := sup.Key{Supervisor: "s", Child: "ended"}
		m.start(lease.Spawn{Key: k, Inc: inc})
		m.start(lease.Spawn{Key: ended, Inc: inc})
		m.ended(Ended{Key: ended, Inc: inc})
		now := Instant(1)
		helloAfter := func(ev Event) *lease.Hello {
			for _, a := range m.Step(ev, now) {
				if s, ok := a.(Send); ok && s.Frame.Hello != nil {
					return s.Frame.Hello
				}
			}
			return nil
		}
		if h := helloAfter(StreamUp{Stream: 1}); h.Digest != want || h.Holding != nil {
			t.Errorf("first Hello is %+v, want only digest %d", h, want)
		}
		welcome := Received{Stream: 1, Frame: lease.ToAgent{Welcome: &lease.Welcome{Term: 1, Gen: 1, Current: session, Live: true, Matched: matched}}}
		if h := helloAfter(welcome); h != nil {
			t.Errorf("matched=%t: the list was sent while other agents wait for their first grant", matched)
		}
		now += (minListDelay + listPeriod) * m.stagger
		if h := helloAfter(Tick{}); (h == nil) != matched || h != nil && (h.Digest != 0 || len(h.Holding) != 1) {
			t.Errorf("matched=%t: second Hello is %+v", matched, h)
		}
		helloAfter(welcome)
		now += (minListDelay + listPeriod) * m.stagger
		if h := helloAfter(Tick{}); h != nil {
			t.Errorf("matched=%t: unexpected third Hello", matched)
		}
	}
}

func TestStaggeredAgentsSpreadRenewalsAfterReconnecting(t *testing.T) {
	const h = 5e8
	session := sup.Session{Gen: 1, Seq: 1}
	var perFifth [5]int
	for seed := range uint64(100) {
		m := New(Config{Gen: 1, Seed: seed, Lease: fsm.Lease{TTL: 3e9, H: h}})
		m.session, m.deadline, m.stagger = session, 3e9, 5e7
		m.Step(StreamUp{Stream: 1}, 1)
		m.Step(Received{Stream: 1, Frame: lease.ToAgent{Welcome: &lease.Welcome{Term: 1, Gen: 1, Current: session, Live: true}}}, 1)
		if len(m.pending) != 1 || m.renewAt > h {
			t.Fatalf("seed %d: %d renewals were sent, and the next is due at %d", seed, len(m.pending), m.renewAt)
		}
		perFifth[(m.renewAt-1)*5/h]++
	}
	if slices.Min(perFifth[:]) < 10 {
		t.Errorf("renewals per fifth of H: %v", perFifth)
	}
}
