package agent

import (
	"slices"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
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
		m.startChild(lease.Spawn{Key: k, Inc: inc})
		m.startChild(lease.Spawn{Key: ended, Inc: inc})
		m.handleEnded(Ended{Key: ended, Inc: inc})
		now, hellos := Instant(1), map[Instant]*lease.Hello{}
		var wake Instant
		step := func(ev Event) {
			for _, a := range m.Step(ev, now) {
				switch a := a.(type) {
				case Wake:
					wake = a.At
				case Send:
					if a.Frame.Hello != nil {
						hellos[now] = a.Frame.Hello
					}
				}
			}
		}
		step(StreamUp{Stream: 1})
		if h := hellos[now]; h.Digest != want || h.Holding != nil {
			t.Errorf("first Hello is %+v, want only digest %d", h, want)
		}
		clear(hellos)
		welcome := Received{Stream: 1, Frame: lease.ToAgent{Welcome: &lease.Welcome{Term: 1, Gen: 1, Current: session, Live: true, Matched: matched}}}
		step(welcome)
		due := m.stream.listAt
		for now = wake; now < 25e8; now = wake {
			if step(Tick{}); hellos[now] != nil {
				step(welcome)
			}
			step(Received{Stream: 1}) // keeps the stream open
		}
		if matched {
			if len(hellos) > 0 {
				t.Errorf("%d Hellos follow a digest that matched", len(hellos))
			}
			continue
		}
		switch h := hellos[due]; {
		case len(hellos) != 1 || h == nil:
			t.Errorf("the Hellos are %v, want only one, at %d", hellos, due)
		case h.Digest != 0 || len(h.Holding) != 1:
			t.Errorf("the Hello is %+v, want a list of one child and no digest", h)
		}
	}
}

// staggered returns the machine of a large cluster's agent whose stream opened at time 1 and that
// received a Welcome without a match at the given time.
func staggered(seed uint64, welcomed Instant) *Machine {
	m := New(Config{Gen: 1, Seed: seed, Lease: fsm.Lease{TTL: 3e9, H: 5e8}})
	m.session, m.deadline, m.stagger = sup.Session{Gen: 1, Seq: 1}, 3e9, 5e7
	m.startChild(lease.Spawn{Key: sup.Key{Supervisor: "s", Child: "c"}})
	m.Step(StreamUp{Stream: 1}, 1)
	m.Step(Received{Stream: 1, Frame: lease.ToAgent{Welcome: &lease.Welcome{Term: 1, Gen: 1, Current: m.session, Live: true}}}, welcomed)
	return m
}

func TestStaggeredAgentsSpreadRenewalsAndLists(t *testing.T) {
	var renewals, lists [4]int // per quarter of their periods
	for seed := range uint64(100) {
		m := staggered(seed, 1)
		renewal, list := m.renewAt-1, m.stream.listAt-1-4*m.stagger
		if len(m.pendingRenewals) != 1 {
			t.Fatalf("seed %d: %d renewals were sent, want 1", seed, len(m.pendingRenewals))
		}
		if renewal >= m.renewInterval {
			t.Fatalf("seed %d: the next renewal is due after %d ns, want less than %d", seed, renewal, m.renewInterval)
		}
		if list < 0 || list >= 16*m.stagger {
			t.Fatalf("seed %d: the list is due %d ns into its period, want at least 0 and less than %d",
				seed, list, 16*m.stagger)
		}
		renewals[4*renewal/m.renewInterval]++
		lists[list/(4*m.stagger)]++
	}
	if min(slices.Min(renewals[:]), slices.Min(lists[:])) < 12 {
		t.Errorf("per quarter: renewals %v, lists %v", renewals, lists)
	}
}

// A busy leader welcomes many agents at the same time.
func TestRenewalPhaseDoesNotDependOnWelcome(t *testing.T) {
	for seed := range uint64(100) {
		prompt := staggered(seed, 1)
		for _, welcomed := range []Instant{prompt.renewInterval / 2, 2 * prompt.renewInterval} {
			m := staggered(seed, welcomed)
			if (m.renewAt-prompt.renewAt)%m.renewInterval != 0 {
				t.Fatalf("seed %d: after a Welcome at %d, the next renewal is at %d, want the phase of %d",
					seed, welcomed, m.renewAt, prompt.renewAt)
			}
			if m.renewAt <= welcomed || m.renewAt > welcomed+m.renewInterval {
				t.Fatalf("seed %d: after a Welcome at %d, the next renewal is at %d, want it within the next %d ns",
					seed, welcomed, m.renewAt, m.renewInterval)
			}
		}
	}
}

func TestDelayedListEndsWithItsSessionOrStream(t *testing.T) {
	for _, ev := range []Event{GuardianLapsed{}, StreamDown{Stream: 1}, StreamUp{Stream: 2}} {
		m := staggered(1, 1)
		if m.Step(ev, 2); m.stream.listAt != 0 {
			t.Errorf("the list is still due after %T", ev)
		}
	}
}
