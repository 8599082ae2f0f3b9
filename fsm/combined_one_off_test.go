package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{
		{3, (*scenario).addOneOff},
		{1, func(g *scenario) *Command {
			return g.request(Command{CancelRollout: &CancelRollout{Supervisor: appName, StopJobs: true}})
		}},
		onChild(1, func(c *Child) bool { return placedChild(c) && c.Phase == Stopping }, func(_ *scenario, c *Child) *Command {
			return &Command{Report: leftoverReport(c)}
		}),
	},
	invariant: oneOffsOutlastApplies,
})

// undeclaredID is an ID that no manifest of a scenario has.
const undeclaredID sup.ChildID = "run"

func oneOff(id sup.ChildID) *sup.ChildSpec {
	args := sup.Args(sup.ExecArgs{Command: "/once"})
	return new(sup.ChildSpec{ID: id, Behavior: sup.ExecBehavior, Args: args, Restart: sup.Temporary, OneOff: true}.WithDefaults())
}

func leftoverReport(c *Child) *Report {
	return &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitShutdown, Cause: "exit status 0", Leftovers: "redis"}
}

func (g *scenario) addOneOff() *Command {
	rec := g.anySupervisor()
	if rec == nil {
		return nil
	}
	id := oneOf(g, undeclaredID, oneOf(g, collidingIDs...))
	return g.request(Command{StartChild: &StartChild{Supervisor: rec.Name, Spec: oneOff(id)}})
}

// oneOffsOutlastApplies checks that a running one-off command takes part in no rollout, and ends only by
// itself, on request, or with its node, group or supervisor. exportApplies would reject an export that has one.
func oneOffsOutlastApplies(g *scenario, e Entry) func(Applied) {
	running := g.slots(func(c *Child) bool { return c.Key.Child == undeclaredID && c.Phase == Running })
	terminates := slices.ContainsFunc(e.Commands, func(c Command) bool { return c.TerminateChild != nil })
	return func(Applied) {
		for _, was := range running {
			c := g.s.Child(was.Key)
			if c != nil && !terminates && (c.Part != 0 || c.Step != nil || c.Why == whyChange || c.Why == WhyTerminate) {
				g.Fatalf("a one-off command was interrupted: %s", compact(c))
			}
		}
	}
}
