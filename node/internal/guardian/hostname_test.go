//go:build linux

package guardian

import (
	"regexp"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestDerivedHostnamesAreDistinctLabels(t *testing.T) {
	label, seen := regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`), map[string]bool{}
	long := sup.ChildID(strings.Repeat("x", 120))
	for _, supervisor := range []sup.Name{"shop", "blog"} {
		for _, id := range []sup.ChildID{"web.1", "web-1", "Web_1", "_", "agent@n1", long + ".1", long + ".2"} {
			name := derivedHostname(sup.Key{Supervisor: supervisor, Child: id})
			if !label.MatchString(name) || seen[name] {
				t.Errorf("%s/%s gets the invalid or repeated name %q", supervisor, id, name)
			}
			seen[name] = true
		}
	}
	// Programs have stored the names, so they must never change.
	if got := derivedHostname(sup.Key{Supervisor: "shop", Child: "db"}); got != "db-ad9c1afe" {
		t.Errorf("shop/db is now called %s", got)
	}
}
