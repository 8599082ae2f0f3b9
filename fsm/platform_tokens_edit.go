package fsm

import (
	"cmp"
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Tokens returns the stored tokens, or nil while the nodes' tokens files apply.
func (s *State) Tokens() *TokenList { return s.tokens }

// AdoptsTokens reports whether the first change of a token may import the servers' tokens file. The
// operators of an upgraded cluster must ask for the import, because they may rely on the files.
func (s *State) AdoptsTokens() bool { return s.adoptsTokens }

// changeTokens imports, creates and revokes tokens. tx.tokens is nil until the first change, which must
// import the tokens that the nodes have so far read from their files.
func (tx *txn) changeTokens(c *ChangeTokens) Result {
	var list, added []Token
	switch {
	case tx.tokens == nil && len(c.Import) == 0:
		return refused(conflict(sup.Key{},
			"the tokens of this cluster are still in admin.tokens_file; run `supnode token import FILE` first"))
	case tx.tokens == nil:
		added = slices.Clone(c.Import)
	case c.Create == nil && c.Revoke == "": // the request is only an import
		return refused(conflict(sup.Key{},
			"the cluster already stores its tokens, and another import could bring back revoked ones; use `supnode token create`"))
	default:
		list = slices.Clone(tx.tokens.Tokens)
	}
	if c.Create != nil {
		created := *c.Create
		if c.TTL != 0 {
			created.Expires = tx.wall + c.TTL
		}
		added = append(added, created)
	}
	if len(list)+len(added) > maxTokens {
		return refused(tx.quota("", "", "tokens", maxTokens))
	}
	for _, t := range added {
		if i := slices.IndexFunc(list, func(o Token) bool { return o.Name == t.Name || o.SHA256 == t.SHA256 }); i >= 0 {
			return refused(conflict(sup.Key{},
				"cannot add token %q: token %q has the same name or secret; every token needs its own",
				t.Name, list[i].Name))
		}
		t.Created = tx.wall
		list = append(list, t)
	}
	if c.Revoke != "" {
		i := slices.IndexFunc(list, func(t Token) bool { return t.Name == c.Revoke })
		if i < 0 {
			return refused(&sup.Problem{
				Code: sup.CodeNameNotFound, Name: c.Revoke,
				Detail: fmt.Sprintf("token %q does not exist; see `supnode token list`", c.Revoke),
			})
		}
		list = slices.Delete(list, i, i+1)
	}
	slices.SortFunc(list, func(a, b Token) int { return cmp.Compare(a.Name, b.Name) })
	tx.tokens = &TokenList{Index: tx.index, Tokens: list}
	return done("", "")
}
