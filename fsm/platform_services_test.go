package fsm

import (
	"testing"

	"github.com/supnode/supnode/internal/format"
)

func TestServicesAreNotComputedForChangesThatCannotAffectThem(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 n2 n3")
	p.applyAndFinish(&ApplyManifest{Spec: shortManifest(t, "web=web{'route':'shop.test'} worker=worker")})
	var cache ServicesCache
	changes := func(script string) bool {
		p.run(script)
		_, changed := cache.Update(p.s)
		return changed
	}
	changes("advance 1s")
	changes("halt app/worker") // the cache learns the app's share
	for _, step := range []struct {
		script string
		want   bool
	}{{"finish", false}, {"advance 1m", false}, {"halt app/web | finish", true}, {"advance 1m", false}} {
		if got := changes(step.script); got != step.want {
			t.Errorf("after %q, Update reports a change: %t, want %t", step.script, got, step.want)
		}
	}
}
