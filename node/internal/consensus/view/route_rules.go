package view

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"

	"github.com/supnode/supnode/fsm"
)

// GuardDigest stands for everything that decides which requests of a route are admitted, including the version of
// its passwords. It is empty for a route that admits all.
func GuardDigest(t *fsm.Services, r *fsm.Route) string {
	g := r.Guard
	if g == nil {
		return ""
	}
	text := fmt.Appendf(nil, "%q %d %q", g.Password, t.Secrets[g.Password], g.Allow)
	if m := g.Maintenance; m != nil {
		text = fmt.Appendf(text, " %q %q", m.Message, m.Allow)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// sameGuards reports whether two tables guard the same routes in the same way.
func sameGuards(a, b *fsm.Services) bool {
	digests := func(t *fsm.Services) map[string]string {
		all := map[string]string{}
		for i := range t.Routes {
			if r := &t.Routes[i]; r.Guard != nil {
				all[r.Name()] = GuardDigest(t, r)
			}
		}
		return all
	}
	return maps.Equal(digests(a), digests(b))
}
