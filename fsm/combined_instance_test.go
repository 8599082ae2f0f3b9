package fsm

import "slices"

// Registrations by rebooted or copied nodes.
var _ = addFeature(combinedFeature{invariant: copiesCannotRegister})

// copiesCannotRegister checks, after each registration, that no other instance can end a live session (P5).
func copiesCannotRegister(g *scenario, e Entry) func(Applied) {
	if !slices.ContainsFunc(e.Commands, func(c Command) bool { return c.Register != nil }) {
		return nil
	}
	return func(Applied) {
		for n := range g.s.Nodes() {
			if !n.Live() || n.Instance == 0 || n.Voter && g.s.ServerCount() == 1 {
				continue // P5 needs a live session with an instance, and exempts the only server
			}
			r := g.registration(n.Name)
			r.Instance = n.Instance + 1
			a := copyOf(g, g.s).Apply(g.s.Index()+1, Entry{Commands: []Command{{Register: r}}})
			if a.Results[0].Status != Stale {
				g.Fatalf("a copy of %s got %s", n.Name, compact(a.Results[0]))
			}
			return
		}
	}
}
