package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{
		onNode(2, func(g *scenario, n *Node) *Command { // the node returns with other tags
			c := g.join(n.Name)
			c.Register.Tags[0].Value = string(oneOf(g, scenarioNodes...))
			return c
		}),
	},
	childOptions: []func(*scenario, *sup.ChildSpec){
		func(_ *scenario, c *sup.ChildSpec) { c.PerNode = !c.PerNode },
		func(_ *scenario, c *sup.ChildSpec) {
			c.PerNode, c.Count, c.Selector, c.Names = true, nil, nil, nil
			c.Imply(func(i *sup.Implied) { i.Node, i.Spread = "", false }) // as with Selector, a member has neither
		},
	},
	invariant: func(g *scenario, _ Entry) func(Applied) {
		return func(Applied) {
			for sv := range g.s.supervisors.All() {
				checkPerNodeSets(g, sv)
			}
		}
	},
})

// checkPerNodeSets requires every member to belong to a declared set and to stay on its node, and an
// idle supervisor to have exactly the members that the nodes call for.
func checkPerNodeSets(g *scenario, sv *supervisor) {
	var have, want []sup.ChildID
	declared := map[sup.ChildID]bool{}
	for set := range sv.perNodeSets() {
		declared[set.ID] = true
		for n := range g.s.Nodes() {
			if zone, _ := n.Tag("zone"); set.Require == nil || set.Require["zone"] == zone {
				want = append(want, set.ID.MemberOn(n.Name))
			}
		}
	}
	for c := range sv.children.All() {
		switch set := c.Spec.ReplicaOf; {
		case !c.Spec.PerNode:
		case !declared[set], c.Node != "" && c.Key.Child != set.MemberOn(c.Node):
			g.Fatalf("stray member: %s", compact(c))
		case c.Why == WhyTerminate: // it is being removed (S32)
			want = slices.DeleteFunc(want, func(id sup.ChildID) bool { return id == c.Key.Child })
		default:
			have = append(have, c.Key.Child)
		}
	}
	// Nothing is placed while the state is held after a recovery (protocol.md, Restore and recovery).
	if sv.idle() && !g.s.onHold && !slices.Equal(have, want) {
		g.Fatalf("%s has the members %v, want %v", sv.record.Name, have, want)
	}
}
