package fsm

import (
	"bytes"
	"cmp"
	"io"
	"math"
	"reflect"

	sup "github.com/supnode/supnode/supervisor"
)

// Any state of the combined test, with its bookkeeping scrambled, is salvaged into a valid one that
// has the same permanent children and checkpoints.
var _ = addFeature(combinedFeature{invariant: func(g *scenario, _ Entry) func(Applied) {
	return func(a Applied) {
		if a.Index%37 == 0 {
			checkSalvage(g, g.s)
		}
	}
}})

func checkSalvage(t *scenario, s *State) {
	m := s.Capture()
	for i, x := range m.supervisors {
		rec := *x.record
		rec.Stamps = []int64{math.MaxInt64, 1}
		m.supervisors[i].record = &rec
		for j, c := range x.children {
			if c != nil {
				c = new(*c)
				c.Wants, c.Order, c.Seat = !c.Wants, 0, 1
				x.children[j] = c
			}
		}
	}
	var b bytes.Buffer
	if _, err := m.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	f := &FSM{}
	if err := f.RestoreUnchecked(io.NopCloser(&b)); err != nil {
		t.Fatal(err)
	}
	losses, err := f.Salvage()
	if err == nil {
		err = f.Recover(recovery(f.state))
	}
	if err != nil {
		t.Fatal(err)
	}
	for sv := range s.supervisors.All() {
		if TopLevel(sv.record.Name) != sv.record.Name || sv.record.Status != sup.StatusRunning {
			continue
		}
		for c := range sv.children.All() {
			if c.Spec.Restart == sup.Temporary || c.Why == WhyTerminate {
				continue
			}
			want := cmp.Or(c.Kept, retainedFor(s, c.Key, c.Spec.Behavior)) // it may not have started since its behavior changed
			switch kept, p := f.state.Checkpoint(c.Key); {
			case p != nil:
				t.Fatalf("Checkpoint(%s) failed after the salvage: %v; the losses are %q", c.Key, p, losses)
			case !c.IsSupervisor() && !reflect.DeepEqual(kept.settled(), want.settled()):
				t.Fatalf("Checkpoint(%s) = %+v after the salvage, want %+v; the losses are %q",
					c.Key, kept, want, losses)
			}
		}
	}
}
