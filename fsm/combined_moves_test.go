package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Other edits move a child to another supervisor only by chance.
var _ = addFeature(combinedFeature{actions: []action{{3, (*scenario).applyMove}}})

// applyMove applies the scenario's manifest with one child in another supervisor of its tree.
func (g *scenario) applyMove() *Command {
	next := g.file.Clone()
	from, c := g.position(&next)
	if c == nil || from.ChildTemplate != nil {
		return nil
	}
	moved := *c
	from.Children = slices.DeleteFunc(from.Children, func(c sup.ChildSpec) bool { return c.ID == moved.ID })
	to, _ := g.position(&next)
	if to == from {
		moved = sup.ChildSpec{ID: oneOf(g, scenarioIDs...), Supervisor: &sup.Spec{Children: []sup.ChildSpec{moved}}}
	}
	to.Children = slices.Insert(to.Children, g.rng.IntN(len(to.Children)+1), moved)
	if len(next.WithDefaults().Validate()) > 0 {
		return nil
	}
	g.file = next
	return g.request(Command{ApplyManifest: &ApplyManifest{Spec: g.prepared(next), Home: "n2", Listening: g.listening()}})
}
