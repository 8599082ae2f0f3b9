package agent

import (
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
		helloAfter := func(ev Event) *lease.Hello {
			for _, a := range m.Step(ev, 1) {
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
		if h := helloAfter(welcome); (h == nil) != matched || h != nil && (h.Digest != 0 || len(h.Holding) != 1) {
			t.Errorf("matched=%t: second Hello is %+v", matched, h)
		}
		if h := helloAfter(welcome); h != nil {
			t.Errorf("matched=%t: unexpected third Hello", matched)
		}
	}
}
