package fsm

import (
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Independent random steps rarely line up two requests on one ID, or two faults in one rollout.
var _ = addFeature(combinedFeature{
	specOptions: []func(*scenario, *sup.Spec){func(_ *scenario, s *sup.Spec) {
		for i := range s.Children {
			s.Children[i].Restart = sup.Transient
		}
	}},
	actions: []action{
		{3, (*scenario).addChild},
		onChild(3, runningWorker, func(_ *scenario, c *Child) *Command { return exitOf(c, sup.ExitNormal) }),
		{4, (*scenario).interruptApply},
		{1, func(g *scenario) *Command { // the step limit can strike in any state
			if rec := g.anySupervisor(); rec != nil && rec.Status != sup.StatusStopped && g.oneIn(10) {
				loopUntilStopped(g, copyOf(g, g.s), rec.Name)
			}
			return nil
		}},
	},
	invariant: func(g *scenario, e Entry) func(Applied) {
		valid := startChildKeepsManifestValid(g, e)
		return func(Applied) {
			for rec := range g.s.Supervisors() {
				if rec.Reason == sup.ReasonStepLimitExceeded {
					g.Fatalf("%s looped until the step limit stopped it", rec.Name)
				}
			}
			valid()
		}
	},
})

func runningWorker(c *Child) bool { return placedChild(c) && c.Phase == Running }

func exitOf(c *Child, reason sup.ExitReason) *Command {
	return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: reason}}
}

// interruptApply changes several children at once, lets the apply advance a little, crashes a child
// and cancels the rollout.
func (g *scenario) interruptApply() *Command {
	if g.file.Name == "" {
		return nil
	}
	next := g.file.Clone()
	s, _ := g.position(&next)
	for i := range s.Children {
		if c := &s.Children[i]; c.Supervisor == nil && g.oneIn(2) {
			c.Args = g.workerArgs()
		}
	}
	if next.WithDefaults().Validate() == nil {
		g.file = next
	}
	g.submit(0, g.applyApp())
	for n := g.rng.IntN(4); n > 0 && g.makeProgress(); n-- {
	}
	if c := oneOf(g, g.slots(runningWorker)...); c != nil {
		g.submit(0, exitOf(c, sup.ExitError))
	}
	return g.request(Command{CancelRollout: &CancelRollout{Supervisor: appName}})
}

// startChildKeepsManifestValid checks that start_child adds no child that a manifest could not have (S31).
// Not judged: entries with several commands, earlier formats, and supervisors with an operation.
func startChildKeepsManifestValid(g *scenario, e Entry) func() {
	if len(e.Commands) != 1 || e.Commands[0].StartChild == nil || !g.s.has(feature.SafeDeploys) {
		return func() {}
	}
	name := e.Commands[0].StartChild.Supervisor
	export := func() (invalid []sup.FieldError, ok bool) {
		sv := g.s.supervisors.Get(name)
		if sv == nil || sv.record.Status != sup.StatusRunning || sv.record.Op != nil {
			return nil, false
		}
		m, err := g.s.currentSpec(sv).Collapsed()
		m.Name = ""
		return m.Validate(), err == nil
	}
	before, wasIdle := export()
	return func() {
		if after, ok := export(); wasIdle && ok && before == nil && after != nil {
			g.Fatalf("start_child made the manifest of %s invalid: %v", name, after)
		}
	}
}
