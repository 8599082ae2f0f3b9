package fsm

import (
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// The field after of a spec names the child's dependencies. The child is Due until they let it start
// (S57).

// readiness is the state of a dependency, from worst to best.
type readiness uint8

const (
	depFailed   readiness = iota // failing, stopped or unplaceable
	depStarting                  // being placed, starting or stopping
	depSettling                  // running, but not yet available; or an unfinished job
	depReady
)

// dependency is the state of a child or replica set that another child names in after.
type dependency struct {
	state readiness
	child *Child // the child or replica that determines the state; nil if there is none
	isJob bool
}

// outranks reports whether the replica dep, rather than other, determines the state of their set. The
// worst unfinished job does so, or else the best replica.
func (dep dependency) outranks(other dependency) bool {
	switch {
	case dep.isUnfinishedJob() != other.isUnfinishedJob():
		return dep.isUnfinishedJob()
	case dep.state == other.state:
		return dep.child.Order < other.child.Order
	case dep.isUnfinishedJob():
		return dep.state < other.state
	}
	return dep.state > other.state
}

func (dep dependency) isUnfinishedJob() bool { return dep.isJob && dep.state != depReady }

// failsFirstStart reports whether the first start of a dependent must fail. A dependent that awaits
// recovery fails only if the dependency is not going to start again.
func (dep dependency) failsFirstStart(awaitsRecovery bool) bool {
	return dep.state == depFailed && (dep.child.isDown() || !awaitsRecovery)
}

// dependencies caches the state of a supervisor's dependencies during one scan of its children.
type dependencies struct {
	s     *State
	sv    *supervisor
	known map[sup.ChildID]dependency
}

func (s *State) dependenciesOf(sv *supervisor) dependencies {
	return dependencies{s, sv, map[sup.ChildID]dependency{}}
}

// get returns the state of a child, or of a set's best replica. All replicas of a job must finish.
// A dependency that was removed or scaled to zero is not awaited.
func (d dependencies) get(id sup.ChildID) dependency {
	if dep, ok := d.known[id]; ok {
		return dep
	}
	members := d.sv.replicas.members[id]
	if c := d.sv.children.Get(id); c != nil && c.Parked == notParked {
		members = map[sup.ChildID]struct{}{id: {}}
	}
	decisive := dependency{state: depReady}
	for member := range members { // any order: ties are broken by start order
		c := d.sv.children.Get(member)
		isJob := c.Spec.IsJob()
		dep := dependency{state: d.readiness(c, isJob), child: c, isJob: isJob}
		if decisive.child == nil || dep.outranks(decisive) {
			decisive = dep
		}
	}
	d.known[id] = decisive
	return decisive
}

// readiness returns the state of one child or replica as a dependency.
func (d dependencies) readiness(c *Child, job bool) readiness {
	switch {
	case c.passive(), c.OnDemand && c.Why == WhyHalt: // a message starts it
		return depReady
	case c.Halted && c.LastExit == nil && d.sv.record.starting(): // it was stopped manually before its supervisor resumed
		return depReady
	case c.hasCompleted():
		return depReady
	case d.sv.isService(c) && !job && c.ranAndExited():
		return depReady // as in Compose, it need only have started
	case c.isDown(), d.s.lacksNode(c), d.sv.isStrandedService(c):
		return depFailed
	case c.NotBefore > d.s.clock && !c.rolledBackLast(): // it backs off after a crash
		return depFailed
	case d.s.unreachable(c) && !d.s.isLost(c): // it keeps its slot on a node that is down
		return depFailed
	case job:
		return depSettling
	case d.s.available(c, c.Spec.Update.Healthy()):
		return depReady
	case d.s.runsReachably(c):
		return depSettling
	}
	return depStarting
}

// ranAndExited reports whether a worker has run, and now is down or waits for its restart after a crash.
func (c *Child) ranAndExited() bool {
	awaitsRestart := c.lastExitFailed() && c.Phase == Unplaced
	return c.LastNode != "" && (c.isDown() || awaitsRestart)
}

// isStrandedService reports whether a failed start of the project has left c waiting, perhaps for good.
func (sv *supervisor) isStrandedService(c *Child) bool {
	awaitsFirstStart := c.Due && !c.Started() && c.Part == partNone
	return awaitsFirstStart && sv.isService(c) && !sv.record.starting()
}

// problem explains that a failed dependency prevents a child from starting.
func (d dependencies) problem(id sup.ChildID, dep *Child) *sup.Problem {
	p := &sup.Problem{
		Code: sup.CodeInitFailed, Supervisor: dep.Key.Supervisor, Child: id,
		Reason: fmt.Sprintf("its dependency %q is not available (status: %s)", dep.Key.Child, dep.Status(d.s.clock)),
	}
	p.Detail = fmt.Sprintf("cannot start child %q: %s", id, p.Reason)
	return p
}

// gate reports whether a child must wait before it starts, or why its first start fails. A restart
// waits only for dependencies that are about to run, so that it is not held up by a migration.
func (d dependencies) gate(c *Child) (wait bool, p *sup.Problem) {
	first := !c.Started() && c.Turn == nil // a turn was gated before it began
	awaitsRecovery := d.s.isRestartingSubtree(d.sv) || d.sv.isService(c) && d.sv.record.starting()
	for _, id := range c.Spec.After {
		switch dep := d.get(id); {
		case dep.state == depReady:
		case dep.child.Key == c.Key: // version 3 accepts a child that depends on itself, which must not wait
		case dep.child.Due && dep.child.Order >= c.Order: // a failed apply can leave a cycle
		case first && dep.failsFirstStart(awaitsRecovery):
			return false, d.problem(c.Key.Child, dep.child)
		case first || dep.state == depStarting:
			wait = true
		}
	}
	return wait, nil
}

// gateStarts releases the children whose dependencies are ready, and holds back unplaced children
// whose dependencies have gone down since, as happens when the whole cluster restarts.
func (tx *txn) gateStarts(sv *supervisor) {
	deps := tx.dependenciesOf(sv)
	for _, c := range slices.Clone(sv.unsettledAfter(0)) {
		if c == nil || !c.awaitsStart() {
			continue
		}
		c = sv.children.Get(c.Key.Child) // an earlier failure may have changed it
		if c == nil {
			continue
		}
		switch wait, p := deps.gate(c); {
		case c.Due && p != nil && c.Part == partNone && sv.isService(c):
			tx.reportFailedService(sv, c, p) // it starts once the dependency recovers
		case c.Due && p != nil:
			tx.abandonStart(sv, c, p)
			if sv.record.applying() {
				tx.failRollout(sv, p) // its own dependents must not start without it
			}
		case c.Due && !wait:
			tx.requestPlacement(sv, c)
		case wait && c.isPlaceableAt(tx.clock) && c.PendingReason == "":
			avoid := c.Avoid
			c = tx.queueStart(sv, tx.cancelStart(sv, c)) // it is Due again
			c.Avoid = avoid
		}
	}
}
