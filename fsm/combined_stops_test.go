package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// These invariants judge each planned stop at the moment at which Apply decides it. The state after the entry
// would not do, because a later command or turn may have changed everything that the decision rested on.
var _ = addFeature(combinedFeature{
	actions:  []action{{2, applyPeers}},
	progress: bringBackPeer,
	invariant: func(g *scenario, e Entry) func(Applied) {
		g.s.observeStop = func(c *Child, why Why) {
			stop := plannedStop{g: g, entry: e, sv: g.s.supervisors.Get(c.Key.Supervisor), child: c, why: why}
			if stop.isPaced() {
				stop.checkTurns()
				stop.checkPeers()
			}
		}
		return func(Applied) { g.s.observeStop = nil }
	},
})

// applyPeers deploys a service with three members, beside one of the other children.
func applyPeers(g *scenario) *Command {
	if !g.s.has(feature.VolumeDefaults) || g.file.Strategy != sup.OneForOne {
		return nil
	}
	next := g.file.Clone()
	next.Children = next.Children[:min(len(next.Children), 1)]
	version, update := oneOf(g, "1", "2", "3"), oneOf(g, nil, nil, &sup.Update{MaxParallel: new(2)})
	for _, id := range []sup.ChildID{"b", "c", "d"} {
		args := sup.Args(sup.ExecArgs{Command: "store", Args: []string{version}, Volumes: []string{string(id)}})
		next.Children = append(next.Children, sup.ChildSpec{ID: id, Behavior: sup.ExecBehavior, Args: args, Update: update})
	}
	if len(next.WithDefaults().Validate()) == 0 {
		g.file = next
	}
	return g.request(Command{ApplyManifest: &ApplyManifest{Spec: g.prepared(g.file), Home: "n2", Force: g.oneIn(8)}})
}

// bringBackPeer is the operator who ends a wait for a peer (S52a).
func bringBackPeer(g *scenario) *Command {
	for sv := range g.s.supervisors.All() {
		switch _, down := g.s.heldByPeer(sv); {
		case down == nil || g.s.onHold:
		case down.isDown() && g.oneIn(2):
			return g.request(Command{RestartChild: &RestartChild{Key: down.Key}})
		case down.isDown(), g.s.lacksNode(down) && g.oneIn(2):
			return g.request(Command{CancelRollout: &CancelRollout{Supervisor: sv.record.Name}})
		}
	}
	return nil
}

// plannedStop is a child that is about to be stopped.
type plannedStop struct {
	g     *scenario
	entry Entry
	sv    *supervisor
	child *Child
	why   Why
}

// isPaced reports whether a rollout, a cancellation or a move stops a child that runs under one_for_one. The
// rules cover no other stop (live-change.md, Order and availability).
func (p plannedStop) isPaced() bool {
	c := p.child
	if !p.g.s.runsReachably(c) || p.sv.record.Spec.Strategy.InOrder() || !p.g.s.has(feature.LastReplica) {
		return false
	}
	switch p.why {
	case whyChange:
		return !p.sv.record.Op.Undoing // S50a removes what the apply has added
	case whyRestart:
		return p.sv.record.restarting() && c.inStep(stepActive) && !p.hasCommand(p.restartsChild)
	case WhyMove:
		return !p.hasCommand(p.meetsDeadline)
	}
	return false
}

func (p plannedStop) hasCommand(match func(Command) bool) bool {
	return slices.ContainsFunc(p.entry.Commands, match)
}

// restartsChild reports whether x restarts this one child, which replacing its checkpoint does too.
func (p plannedStop) restartsChild(x Command) bool {
	return x.RestartChild != nil && x.RestartChild.Key == p.child.Key ||
		x.Checkpoint != nil && x.Checkpoint.Key == p.child.Key && p.child.Fenced
}

// meetsDeadline reports whether x stops the child because its node's shutdown cannot wait, or says that the node has.
func (p plannedStop) meetsDeadline(x Command) bool {
	c := p.child
	return x.Move != nil && x.Move.Key == c.Key && x.Move.Force ||
		x.Leave != nil && x.Leave.Node == c.Node && !x.Leave.Paced ||
		x.Report != nil && x.Report.Key == c.Key && x.Report.Kind == ReportMoved
}

func (p plannedStop) isRevert() bool { return p.why == whyChange && p.sv.record.isCancellingRollout() }

func (p plannedStop) isForced() bool {
	return p.why != WhyMove && !p.isRevert() && p.sv.record.Rollout.Force
}

// policy returns the update policy that paces the stop. In an apply, that is the one of the new manifest.
func (p plannedStop) policy() *sup.Update {
	if c := p.child; c.inStep(stepQueued) || c.inStep(stepActive) && p.why != WhyMove {
		return c.Step.Update
	}
	return p.child.Spec.Update
}

func (p plannedStop) siblings(match func(*Child) bool) []*Child {
	return p.g.slots(func(x *Child) bool {
		return x.Key.Supervisor == p.child.Key.Supervisor && x.Key != p.child.Key && x.Parked == notParked && match(x)
	})
}

func (p plannedStop) standsIn(x *Child) bool {
	return p.g.s.serves(x) && (x.Node == p.child.Node || !p.entry.Unresponsive.has(x.Node))
}

// checkTurns checks that the stop leaves no more children in their turns than max_parallel allows: the replicas of
// a set (S51), and children with volumes (S49). A revert belongs to a turn that has begun before.
func (p plannedStop) checkTurns() {
	c, set := p.child, p.child.Spec.ReplicaOf
	if p.isRevert() {
		return
	}
	inTurn := p.siblings(func(x *Child) bool { return x.Turn != nil && !x.Turn.Suspended })
	count := func(match func(*Child) bool) (n int) {
		for _, x := range inTurn {
			n += countIf(match(x))
		}
		return n
	}
	size := 1 + len(p.siblings(func(x *Child) bool { return x.Spec.ReplicaOf == set }))
	if n := count(func(x *Child) bool { return x.Turn.Set == set }); set != "" && n >= p.policy().Parallel(size) {
		p.g.Fatalf("%s was stopped although %d other replicas were in their turns", c.Key, n)
	}
	pacesVolumes := c.Stateful && p.why != WhyMove && p.g.s.has(feature.SafeDeploys)
	if n := count(func(x *Child) bool { return x.Stateful }); pacesVolumes && n >= p.policy().Parallel(0) {
		p.g.Fatalf("%s was stopped although %d other children with volumes were in their turns", c.Key, n)
	}
}

// checkPeers checks that no rollout stops a member of the service of applyPeers while another is down (S52a).
func (p plannedStop) checkPeers() {
	isMember := func(x *Child) bool {
		return programOf(x.Spec) == "command store" && x.Stateful && !x.hasCompleted() && x.Schedule == nil
	}
	if !p.g.s.has(feature.SafeDeploys) || !isMember(p.child) || !p.g.s.serves(p.child) || p.why == WhyMove || p.isForced() {
		return
	}
	peersOf := func(c *Child, among []*Child) []*Child { // their volumes are separate (live-change.md, Peers)
		return slices.DeleteFunc(slices.Clone(among), func(x *Child) bool {
			return slices.ContainsFunc(volumeNames(x.Spec), func(name sup.ChildID) bool { return slices.Contains(volumeNames(c.Spec), name) })
		})
	}
	peers := peersOf(p.child, p.siblings(isMember))
	for _, x := range peers {
		// checkTurns covers a peer that the rollout has stopped. A cancellation reverts all such peers.
		inTurn := x.inStep(stepActive) && !x.Step.Urgent || p.isRevert() && x.Turn != nil
		if len(peersOf(x, peers)) > 0 && !p.standsIn(x) && !inTurn {
			p.g.Fatalf("%s was stopped although its peer is %s", p.child.Key, compact(x))
		}
	}
}
