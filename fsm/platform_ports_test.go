package fsm

import (
	"testing"

	"github.com/supnode/supnode/internal/format"
)

// The table of ports is computed again and again while children change.
func TestSearchForPortsSkipsAnApplyWithoutAny(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app a b | finish")
	next := spec("app", *p.s.Child(key("app", "a")).Spec)
	p.s.Apply(p.s.index+1, Entry{Commands: []Command{{ApplyManifest: &ApplyManifest{Spec: next}}}})
	if op := p.s.Supervisor("app").Op; op == nil || op.Next == nil {
		t.Fatalf("the operation is %+v", op)
	}
	for _, c := range p.s.declared(listening) {
		t.Errorf("visited %s", c.ID)
	}
}
