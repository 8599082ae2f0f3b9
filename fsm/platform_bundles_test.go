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

func TestHistoryNamesAChangedBundle(t *testing.T) {
	p := newPlayer(t, 4)
	p.register("n1", "exec")
	for i, d := range []sup.Digest{testDigest("1"), testDigest("2")} {
		p.apply(Command{ListBundle: &ListBundle{Digest: d, Size: 1, Entries: 1}})
		web := sup.ChildSpec{ID: "web", Count: new(2 + i), Behavior: sup.ExecBehavior, Args: bundledArgs(d)}
		spec, wrong := sup.Spec{Name: "shop", Children: []sup.ChildSpec{{ID: "app", Supervisor: &sup.Spec{Children: []sup.ChildSpec{web}}}}}.Prepared()
		p.want("errors", wrong, "[]")
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec, Home: "n1"}})
		p.run("finish | advance 1m | finish | advance 1m | finish")
	}
	history, _ := p.s.History("shop")
	var changed []string
	for _, ch := range history[len(history)-1].Changes {
		for _, v := range ch.Values {
			changed = append(changed, string(ch.Child)+":"+v.Field)
		}
	}
	p.want("changed fields", changed, "[app/web.1:bundle app/web.2:bundle]")
}
