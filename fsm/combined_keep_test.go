package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// on_disconnect: keep, replace_after and cluster shutdown.
var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){setKeep, setKeep},
	actions: []action{
		onChild(5, func(c *Child) bool { return placedChild(c) && c.SurvivesDisconnect() }, disconnectOrResume),
		onChild(3, func(c *Child) bool { return placedChild(c) && c.SurvivesDisconnect() }, func(g *scenario, c *Child) *Command {
			if !c.Disconnected() {
				g.submit(0, &Command{NodeDown: &NodeDown{Node: c.Node, Session: c.Session}})
			}
			return &Command{Abandon: &Abandon{Key: c.Key, Inc: c.Inc}}
		}),
		{1, func(g *scenario) *Command {
			return g.request(Command{ReleaseNode: &ReleaseNode{Node: oneOf(g, scenarioNodes...)}})
		}},
		{1, func(g *scenario) *Command {
			return oneOf(g, nil, nil, g.request(Command{ShutdownCluster: &ShutdownCluster{}}))
		}},
	},
	progress: func(g *scenario) *Command {
		for _, o := range g.s.Orphans("") {
			if g.s.Node(o.Node).Live() {
				return &Command{Report: &Report{Key: o.Key, Inc: o.Inc, Kind: ReportEnded, Reason: sup.ExitShutdown}}
			}
		}
		return nil
	},
	invariant: keepSlotsNeedEvidence,
})

func setKeep(g *scenario, c *sup.ChildSpec) {
	c.Behavior, c.Args = sup.ExecBehavior, sup.Args(sup.ExecArgs{Command: "/bin/db", Group: "db", Watchdog: 1e9})
	c.OnDisconnect, c.ReplaceAfter = sup.DisconnectKeep, oneOf(g, nil, new(sup.Duration(1e6)))
}

func disconnectOrResume(g *scenario, c *Child) *Command {
	switch {
	case g.oneIn(6):
		return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitError, Unleased: true}}
	case c.Disconnected() || g.oneIn(4):
		resume := g.join(c.Node)
		resume.Register.Resumes, resume.Register.Reconnects = true, g.s.version >= 3
		return resume
	}
	return &Command{NodeDown: &NodeDown{Node: c.Node, Session: c.Session, Proven: g.oneIn(5)}}
}

// risksReleasedFault reports whether x would disconnect a command that has replaced a sub-supervisor, at a cluster
// version at which a cancellation then corrupts the state (S55). Apply has to reproduce that fault.
func (g *scenario) risksReleasedFault(x *Command) bool {
	if g.s.has(feature.SubtreeReverts) || x.NodeDown == nil && x.Bump == nil {
		return false
	}
	replacesSubtree := func(c *Child) bool { return c.Swap != nil && c.Swap.Old.Supervisor != nil }
	return len(g.slots(func(c *Child) bool { return c.SurvivesDisconnect() && replacesSubtree(c) })) > 0
}

// keepSlotsNeedEvidence checks that the state forgets a keep command only on evidence of its exit
// (K2), and that a running command's mode never changes.
func keepSlotsNeedEvidence(g *scenario, e Entry) func(Applied) {
	held := g.slots(func(c *Child) bool { return placedChild(c) && c.SurvivesDisconnect() && !g.s.isLost(c) })
	return func(Applied) {
		for _, c := range held {
			evidence := func(x Command) bool {
				return x.Report != nil && x.Report.Key == c.Key ||
					x.NodeDown != nil && x.NodeDown.Node == c.Node && x.NodeDown.Proven ||
					x.Register != nil && x.Register.Node == c.Node && !x.Register.Resumes ||
					x.Left != nil && x.Left.Node == c.Node || x.ReleaseNode != nil && x.ReleaseNode.Node == c.Node
			}
			now := g.s.Child(c.Key)
			_, orphan := g.s.Orphan(c.Key, c.Inc)
			switch {
			case slices.ContainsFunc(e.Commands, evidence):
				// Evidence frees the slot (K2).
			case orphan && c.Spec.ReplaceAfter != nil:
				// So does replace_after, which records an orphan (K8, K9).
			case now == nil || now.Inc != c.Inc || g.s.isLost(now):
				g.Fatalf("keep slot %s was freed without evidence", c.Key)
			case !now.SurvivesDisconnect() || (now.Spec.ReplaceAfter == nil) != (c.Spec.ReplaceAfter == nil):
				g.Fatalf("%s changed its mode without a restart", c.Key)
			}
		}
	}
}
