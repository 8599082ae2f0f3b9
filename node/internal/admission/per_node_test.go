package admission

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestPerNodeSetWithoutNodesCannotReplaceRunningChildren(t *testing.T) {
	const mistyped = `"command": "/db", "per_node": true, "require": {"role": "wbe"}`
	for _, before := range []string{`"command": "/db"`, `"command": "/db", "count": 2`, `"command": "/db", "per_node": true`} {
		w := newWorld(t)
		w.deploy(w.childOf(before))
		w.wantRefusal(before, w.childOf(mistyped), "no node matches", "shop/db")
	}
	w := newWorld(t)
	w.deploy(w.manifestOf(`"children": [{"id": "old", "command": "/db", "per_node": true}]`))
	w.wantRefusal("a renamed set", w.childOf(mistyped), "would stop shop/old@")
	w.deploy(w.manifestOf(`"children": [{"id": "other", "command": "/other", "publish": 8080}]`))
	w.wantRefusal("a new set", w.childOf(mistyped))
	w.wantRefusal("a renamed service", w.childOf(mistyped+`, "publish": 8080`), "would stop shop/other")
}

func TestPerNodeSetThatGetsACountIsSpread(t *testing.T) {
	w := newWorld(t)
	w.deploy(w.childOf(`"command": "/db", "per_node": true`))
	w.deploy(w.childOf(`"command": "/db", "count": 2`))
	if got := w.state.Selector(w.child("db.1")).Kind; got != sup.SelectSpread {
		t.Errorf("the replicas have the selector %v, want spread", got)
	}
}
