package node

import (
	"slices"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/consensus/view"
	sup "github.com/supnode/supnode/supervisor"
)

func TestRecoveryRevivesNoRevokedToken(t *testing.T) {
	const created, saved, later = 10, 20, 30 // wall times
	token := func(name string, at int64) fsm.Token {
		return fsm.Token{Name: name, Role: sup.RoleAdmin, SHA256: name, Created: at}
	}
	a, b, c := token("a", created), token("b", created), token("c", later)
	s := fsm.Options{}.New()
	apply := func(index uint64, wall int64, c fsm.Command) {
		s.Apply(index, fsm.Entry{Wall: wall, Commands: []fsm.Command{c}})
	}
	apply(1, 1, fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "old", Version: format.Version}})
	check := func(name, cluster string, index uint64, listed []fsm.Token, want ...fsm.Token) {
		t.Helper()
		v := &view.View{Cluster: cluster}
		v.Tokens.Content = fsm.TokenList{Index: index, Tokens: listed}
		if got := survivingTokens(s, v); !slices.Equal(got, want) {
			t.Errorf("%s: the tokens are %v, want %v", name, got, want)
		}
	}
	check("a snapshot from before the import", "old", 9, []fsm.Token{b}, b)

	apply(5, created, fsm.Command{ChangeTokens: &fsm.ChangeTokens{Import: []fsm.Token{a, b}}})
	apply(6, saved, fsm.Command{CarryOn: &fsm.CarryOn{}})
	check("a later view", "old", 9, []fsm.Token{b, c}, b, c)
	check("an earlier view", "old", 2, []fsm.Token{a, token("revoked", 1)}, a, b)
	check("a view after another recovery", "new", 2, []fsm.Token{b, c, token("revoked", 1)}, b, c)

	descendant := &view.View{Cluster: "new"}
	if isRelated(s, descendant) {
		t.Error("the view of another cluster counts")
	}
	if descendant.Ancestors.Content = []string{"old"}; !isRelated(s, descendant) {
		t.Error("the view of a recovered cluster does not count")
	}

	revoked := []fsm.Revoked{{Node: "a1", Wall: later}}
	err := s.Recover(fsm.Recovery{Cluster: "new", Node: "n1", Index: 7, Wall: later, Revoked: append(revoked, fsm.Revoked{Node: "a1", Wall: 1})})
	if err != nil || !slices.Equal(s.Revoked(), revoked) {
		t.Errorf("the revoked certificates are %v (%v), want %v", s.Revoked(), err, revoked)
	}
}
