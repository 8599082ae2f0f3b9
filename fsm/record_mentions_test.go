package fsm

import (
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// checkMentions checks that a search for one name finds all that a walk over every spec finds.
func checkMentions(g *scenario) {
	for user := range g.s.secretUsers(allMentions) {
		if !slices.Contains(slices.Collect(g.s.secretUsers(mentionsOf(user.secret))), user) {
			g.Fatalf("the search for the secret %s misses its user %s", user.secret, user.Key)
		}
	}
	names := func(c *sup.ChildSpec) (all []string) {
		if c.Route != nil {
			all = c.Route.AllHosts()
		}
		if len(c.Publish) > 0 {
			all = append(slices.Clip(all), anyPublishedPort)
		}
		return all
	}
	want := map[string]int{}
	for _, c := range g.s.declared(publishing) {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names(c)))) {
			want[name]++
		}
	}
	for name, n := range want {
		got := 0
		for _, c := range g.s.declaredWith(publishing, mentionsOf(name)) {
			if slices.Contains(names(c), name) {
				got++
			}
		}
		if got != n {
			g.Fatalf("the search for %q finds %d specs, want %d", name, got, n)
		}
	}
}

func TestSearchSkipsAppsThatLackTheName(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 n2 n3")
	p.applyAndFinish(&ApplyManifest{Spec: shortManifest(t, "web=web{'route':'shop.test'} worker=worker")})
	for name, want := range map[string]int{"shop.test": 2, "blog.test": 0, anyPublishedPort: 0} {
		got := 0
		for range p.s.declaredWith(publishing, mentionsOf(name)) {
			got++
		}
		if got != want {
			t.Errorf("the search for %q visits %d specs, want %d", name, got, want)
		}
	}
}
