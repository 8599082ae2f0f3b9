package fsm

import (
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{{2, func(g *scenario) *Command {
		token := func() Token {
			return Token{Name: oneOf(g, "ci", "laptop", "admin"), Role: oneOf(g, sup.Roles...), SHA256: fmt.Sprint(g.s.index, oneOf(g, "a", "b"))}
		}
		c := &ChangeTokens{}
		if g.oneIn(2) {
			c.Import = []Token{token(), token()}[:oneOf(g, 1, 2)]
		}
		if g.oneIn(2) {
			c.Create, c.TTL = new(token()), oneOf[int64](g, 0, 1e9)
			if g.s.Version() >= 13 && g.s.index%2 == 0 {
				c.Create.Role, c.Create.Scope = "limited", `{"role":"viewer","scope":{"apps":["shop"]}}`
			}
		} else if g.oneIn(2) {
			c.Revoke = token().Name
		}
		return g.request(Command{ChangeTokens: c})
	}}},
	invariant: onlyCreationAddsTokens,
})

// onlyCreationAddsTokens checks that names are unique, and that neither the files nor an import take
// effect once the tokens are stored.
func onlyCreationAddsTokens(g *scenario, e Entry) func(Applied) {
	before := g.s.Tokens()
	return func(Applied) {
		now := g.s.Tokens()
		if now == nil {
			if before != nil {
				g.Fatalf("the stored tokens were lost")
			}
			return
		}
		for i, t := range now.Tokens {
			created := slices.ContainsFunc(e.Commands, func(c Command) bool {
				return c.ChangeTokens != nil && c.ChangeTokens.Create != nil && c.ChangeTokens.Create.SHA256 == t.SHA256
			})
			if i > 0 && now.Tokens[i-1].Name >= t.Name {
				g.Fatalf("the tokens are %v, want them sorted by name without duplicates", now.Tokens)
			}
			if before != nil && !created && !slices.Contains(before.Tokens, t) {
				g.Fatalf("the tokens changed from %v to %v, want no new token without a command that creates it",
					before, now)
			}
		}
	}
}
