package fsm

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestBundleInTheArgsOfATemplateChild(t *testing.T) {
	w, d := newWorld(t), testDigest("1")
	w.register("n1")
	template := child("", sup.Permanent)
	template.Behavior, template.Args = sup.ExecBehavior, nil
	w.wantCode("", Command{StartSupervisor: &StartSupervisor{Spec: sup.Spec{Name: "pool", Strategy: sup.SimpleOneForOne, ChildTemplate: &template}.WithDefaults(), Home: "n1"}})
	start := Command{StartChild: &StartChild{Supervisor: "pool", Args: [][]byte{bundledArgs(d)[0]}}}
	w.wantCode(sup.CodeInvalidSpec, start)

	w.apply(Command{ListBundle: &ListBundle{Digest: d, Size: 1, Entries: 1}})
	scan := &UnlistBundles{Digests: []sup.Digest{d}, Before: w.s.Bundle(d).Touched + 1}
	w.commit(w.entryAfter(1e9))
	w.ask(start)
	w.apply(Command{UnlistBundles: scan})
	if w.s.Bundle(d) == nil {
		t.Error("a scan that preceded the start unlisted the child's bundle")
	}
}
