package node

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/node/internal/consensus/view"
)

// planAccess decides which tokens and certificates the new cluster accepts. The view that the directory has
// saved may know revocations that s lacks, and the next start discards that view.
func (r *offlineRecovery) planAccess(s *fsm.State) {
	saved, err := view.Read(r.disk.Dir)
	related := err == nil && isRelated(s, &saved)
	if related {
		r.revoked = saved.Revoked.Content
	}
	r.tokens = s.Tokens()
	if related && saved.Tokens.Content.Index > 0 && feature.StoredTokens.In(s.Version()) {
		r.tokens = &fsm.TokenList{Tokens: survivingTokens(s, &saved)}
	}
	if r.tokens == nil {
		if _, err := os.Stat(filepath.Join(r.disk.Dir, view.TokenFile)); err == nil {
			r.Losses = append(r.Losses, "the stored tokens are lost, and every token in admin.tokens_file works again, even a revoked one")
		}
		return
	}
	r.Tokens, r.KnowsRevocations = []string{}, related && saved.HasTokens()
	for _, t := range r.tokens.Tokens {
		r.Tokens = append(r.Tokens, t.Name)
	}
}

// isRelated reports whether a state and a view belong to one cluster, apart from recoveries.
func isRelated(s *fsm.State, v *view.View) bool {
	return slices.ContainsFunc(append(s.Ancestors(), s.Cluster()), func(cluster string) bool {
		return cluster == v.Cluster || slices.Contains(v.Ancestors.Content, cluster)
	})
}

// survivingTokens returns the tokens that neither a state nor a related view knows to be revoked.
func survivingTokens(s *fsm.State, v *view.View) []fsm.Token {
	recovered, saved := s.Tokens(), v.Tokens.Content
	switch {
	case recovered == nil, v.Cluster == s.Cluster() && saved.Index > recovered.Index:
		return saved.Tokens
	case v.Cluster == s.Cluster():
		return recovered.Tokens
	}
	// The indexes of different clusters say nothing about their order, so a token that only one list has
	// counts as revoked, unless it is younger than the state.
	return slices.DeleteFunc(slices.Clone(saved.Tokens), func(t fsm.Token) bool {
		return !slices.Contains(recovered.Tokens, t) && t.Created <= s.Wall().UnixNano()
	})
}
