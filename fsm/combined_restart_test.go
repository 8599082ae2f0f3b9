package fsm

import (
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// Restarts in place.
var _ = addFeature(combinedFeature{
	actions: []action{
		onNode(3, func(g *scenario, n *Node) *Command {
			c := nextRestartStep(n)
			switch {
			case !n.Restarting() && g.s.Version() >= 12 && g.oneIn(4):
				c.Resume = resumed(n)
				c.Resume.Crash = "killed by SIGKILL"
			case !n.Restarting():
				c.Announce = &Restarting{Level: format.Version}
			case g.oneIn(2):
				c.Extend = 30e9
			default:
				c.Resume = resumed(n)
				c.Resume.Loopback = g.loopback(2)
				c.Resume.Failure = oneOf(g, "", "", "the binary has changed")
			}
			c.Seq -= oneOf[uint64](g, 0, 0, 0, 1, min(2, c.Seq))
			return &Command{RestartStep: c}
		}),
		onChild(2, func(c *Child) bool { return placedChild(c) && c.Spec.Behavior != sup.ExecBehavior }, func(g *scenario, c *Child) *Command {
			if !g.s.Node(c.Node).Restarting() {
				return nil
			}
			return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportMoved, Reason: sup.ExitShutdown}}
		}),
	},
	progress: func(g *scenario) *Command {
		for n := range g.s.Nodes() {
			if n.Restarting() {
				c := nextRestartStep(n)
				c.Resume = resumed(n)
				return &Command{RestartStep: c}
			}
		}
		return nil
	},
	invariant: restartingNodesGetNoChildren,
})

func nextRestartStep(n *Node) *RestartStep {
	return &RestartStep{Node: n.Name, Session: n.Session, Seq: n.RestartSeq + 1}
}

func resumed(n *Node) *Resumed {
	return &Resumed{Tags: n.Tags, Behaviors: n.Behaviors, Level: format.Version}
}

func restartingNodesGetNoChildren(g *scenario, _ Entry) func(Applied) {
	return func(a Applied) {
		for _, c := range g.slots(placedChild) {
			if c.Inc.Index == a.Index && g.s.Node(c.Node).Restarting() {
				g.Fatalf("%s was placed on %s during its restart", c.Key, c.Node)
			}
		}
	}
}
