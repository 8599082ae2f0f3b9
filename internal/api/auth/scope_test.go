package auth

import (
	"slices"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestScopeMatchesWholeNamesAndPrefixes(t *testing.T) {
	s := Scope{Apps: []string{"shop", "pr-*", "pr-1", "pr-x-*", "shop"}}
	for path, want := range map[sup.Name]bool{
		"shop": true, "shop/web": true, "pr-1/a/b": true, "pr-": true,
		"": false, "shop2": false, "shop-db": false, "Shop": false, "pr": false, "pr-*": false, "/shop": false, "blog/shop": false,
	} {
		if got := s.HasApp(path); got != want {
			t.Errorf("HasApp(%q) = %t, want %t", path, got, want)
		}
	}
	if got, want := s.DistinctApps(), []string{"pr-*", "shop"}; !slices.Equal(got, want) {
		t.Errorf("DistinctApps() = %q, want %q", got, want)
	}
}

var invalidGrants = []string{
	``, `{}`, `{"role":"operator","scope":{"apps":[]}}`, `{"role":"admin","scope":{"apps":["a"]}}`,
	`{"role":"viewer","scope":{"apps":[""]}}`, `{"role":"viewer","scope":{"apps":["*"]}}`, `{"role":"viewer","scope":{"apps":["-*"]}}`,
	`{"role":"viewer","scope":{"apps":["shop*"]}}`, `{"role":"viewer","scope":{"apps":["shop/web"]}}`,
	`{"role":"viewer","scope":{"apps":["a"],"data":true}}`, `{"role":"viewer","scope":{"apps":["a"],"later":true}}`,
	`{"role":"operator","scope":{"apps":["a"],"secrets":["*"]}}`, `{"role":"operator","scope":{"apps":["a"],"hosts":["*"]}}`,
	`{"role":"operator","scope":{"apps":["a"],"ports":["9-8"]}}`, `{"role":"operator","scope":{"apps":["a"],"ports":["0"]}}`,
}

func TestInvalidGrantsAreRefused(t *testing.T) {
	for _, text := range invalidGrants {
		if g, err := ParseGrant(text); err == nil {
			t.Errorf("ParseGrant(%s) = %+v, want an error", text, g)
		}
	}
}

// No grant covers every app, the cluster's own secrets or the role admin.
func FuzzParseGrant(f *testing.F) {
	for _, text := range append(invalidGrants, `{"role":"operator","scope":{"apps":["a-*"],"secrets":["b*"],"ports":["1-2"]}}`) {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		g, err := ParseGrant(text)
		if err != nil {
			return
		}
		if g.Role == sup.RoleAdmin || g.Scope.HasApp("") || g.Scope.HasSecret("backup:repository") || g.Scope.HasPort(0) {
			t.Errorf("%s grants too much", text)
		}
		if again, err := ParseGrant(g.Encode()); err != nil || again.Encode() != g.Encode() {
			t.Errorf("%s does not survive its encoding: %v", text, err)
		}
	})
}
