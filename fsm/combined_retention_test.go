package fsm

import (
	"maps"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{
		{4, func(g *scenario) *Command {
			return g.request(Command{ResumeSupervisor: &ResumeSupervisor{Name: appName}})
		}},
		{3, (*scenario).startKeepingData},
		{1, func(g *scenario) *Command {
			if g.oneIn(2) {
				return g.request(Command{Set: &Set{RetainedBytes: oneOf[int64](g, 1, 2000, 1<<20)}})
			}
			if g.oneIn(4) { // it is rarely stopped by chance
				g.submit(0, g.request(Command{StopSupervisor: &StopSupervisor{Name: appName}}))
				for n := 0; n < 20 && g.makeProgress(); n++ {
				}
			}
			return g.request(Command{PurgeSupervisor: &PurgeSupervisor{Name: appName}})
		}},
		{2, func(g *scenario) *Command {
			etag := oneOf(g, "", g.s.ETag(appName))
			return g.request(Command{Rollback: &Rollback{Name: appName, Revision: 1 + g.rng.Uint64N(3), IfMatch: etag,
				AllowDataLoss: g.s.version >= 6}})
		}},
		{3, func(g *scenario) *Command { // an operator gives every worker a checkpoint
			var all []*Command
			for _, c := range g.slots(func(c *Child) bool { return !c.IsSupervisor() && c.Kept == nil }) {
				all = append(all, &Command{Checkpoint: &Checkpoint{Key: c.Key, State: []byte("seed")}})
			}
			g.submit(0, all...)
			return nil
		}},
	},
})

// startKeepingData starts the stopped app from the next manifest, and checks that this deletes nothing.
func (g *scenario) startKeepingData() *Command {
	if g.s.version < 6 {
		return nil
	}
	if g.oneIn(4) {
		g.complete(Command{StopSupervisor: &StopSupervisor{Name: appName}})
	}
	start := &StartSupervisor{Spec: g.nextManifest(), Home: "n1", KeepData: true}
	if _, p := g.s.WithReturningChildren(&Command{StartSupervisor: start}, &start.Spec); p != nil {
		return nil
	}
	t := g.s.keptTree(startKeep, appName)
	g.submit(0, g.request(Command{StartSupervisor: start}))
	if t != nil && t.shelved.Len() > 0 {
		g.Fatalf("the start will delete %d checkpoints", t.shelved.Len())
	}
	return nil
}

func storedCheckpoints(s *State) keySet {
	all := keySet{}
	for sv := range s.supervisors.All() {
		for c := range sv.children.All() {
			if c.Kept != nil {
				all[c.Key] = true
			}
		}
	}
	for t := range s.trees.All() {
		for _, d := range slices.AppendSeq(slices.Collect(t.detached.All()), t.shelved.All()) {
			if d.Kept != nil {
				all[d.Key] = true
			}
		}
		for d := range t.removed.keys() {
			if d.Record == nil {
				all[d.Key] = true
			}
		}
	}
	return all
}

// trackTerminations maintains the set of children whose removal was requested and is not complete.
func (g *scenario) trackTerminations(e Entry) {
	maps.DeleteFunc(g.terminating, func(k sup.Key, _ bool) bool {
		c := g.s.Child(k)
		if c == nil { // what a start has retained in case it fails is deleted at its end
			app := g.s.Supervisor(appName)
			return app == nil || !app.starting()
		}
		return c.Why != WhyTerminate && !c.Final
	})
	for _, c := range e.Commands {
		if c.TerminateChild != nil {
			g.terminating[c.TerminateChild.Key] = true
		} else if c.Checkpoint != nil && c.Checkpoint.Delete {
			g.terminating[c.Checkpoint.Key] = true
		} else if c.StopSupervisor != nil && !g.s.has(feature.LastingState) {
			if k, nested := c.StopSupervisor.Name.Parent(); nested {
				g.terminating[k] = true
			}
		}
	}
}

func findSpec(m *sup.Spec, k sup.Key) *sup.ChildSpec {
	if parent, nested := k.Supervisor.Parent(); nested {
		p := findSpec(m, parent)
		if p == nil || p.Supervisor == nil {
			return nil
		}
		m = p.Supervisor
	} else if k.Supervisor != m.Name {
		return nil
	}
	if i := slices.IndexFunc(m.Children, func(c sup.ChildSpec) bool { return c.ID == k.Child }); i >= 0 {
		return &m.Children[i]
	}
	return nil
}
