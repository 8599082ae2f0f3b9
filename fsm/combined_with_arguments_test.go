package fsm

import (
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{
		onChild(6, func(c *Child) bool { return placedChild(c) && c.Phase == Placed }, func(_ *scenario, c *Child) *Command {
			return &Command{Report: undecodableReport(c)}
		}),
	},
	invariant: storedArgsCauseNoCrash,
})

func undecodableReport(c *Child) *Report {
	return &Report{Key: c.Key, Inc: c.Inc, Kind: ReportInitFailed, Reason: sup.ExitError, Detail: "secret", Cause: "cannot decode X", Undecodable: true}
}

// storedArgsCauseNoCrash checks that undecodable arguments are not charged to the child's supervisor (S18).
func storedArgsCauseNoCrash(g *scenario, e Entry) func(Applied) {
	if len(e.Commands) != 1 || e.Commands[0].Report == nil || !g.s.reportsUndecodable(e.Commands[0].Report) {
		return nil
	}
	before := g.s.Supervisor(e.Commands[0].Report.Key.Supervisor)
	c := g.s.Child(e.Commands[0].Report.Key)
	if c == nil || c.Phase == Running { // S18 concerns only starts
		return nil
	}
	if before.governingSpec().Compose && !c.Started() { // the failed first start of a service is handled like a crash (S12a)
		return nil
	}
	return func(Applied) {
		after := g.s.Supervisor(before.Name)
		sameRecord := after != nil && after.Created == before.Created // an undone start brings back the stopped one
		if sameRecord && (after.TotalRestarts > before.TotalRestarts || after.Exceeded && !before.Exceeded) {
			g.Fatalf("undecodable arguments counted as a crash in %s", before.Name)
		}
	}
}
