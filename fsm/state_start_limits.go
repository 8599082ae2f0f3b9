package fsm

import (
	"iter"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// listenTimeout is long because many servers migrate their database before they listen.
	listenTimeout sup.Duration = 3600e9
	// listenClientTimeout is how long a client waits for such a server, which may also have the wrong port.
	listenClientTimeout sup.Duration = 120e9
	// slowStartInterval is the time between the reports about a start.
	slowStartInterval sup.Duration = 30e9
	// longestRestart bounds the start of a command that keeps waiting for a processor or a disk.
	longestRestart sup.Duration = 600e9
)

// StartLimits are the times that govern one start of a child. All count from the start of its program.
// docs/guides/health.md shows them as a table.
type StartLimits struct {
	Ready    sup.Duration // bounds the start
	Longest  sup.Duration // if set, Ready excludes waits for a processor or a disk, and this includes them (S14b)
	Listen   sup.Duration // if set, replaces Ready while the start waits only for its ports (mustListen)
	Patience sup.Duration // if set, the timeout of clients that wait for the start, which continues
	Errors   sup.Duration // if set, the start fails once its probe has answered with status 500 for this long
	Report   sup.Duration // if set, the node reports the start's progress at this interval
	Proven   bool         // the child has run with this spec, so it is not killed for being slow to listen

	// ReadyFrom, if set, has the ports of which one must accept a connection before Ready begins. Listen applies until
	// then. 0 stands for the command's PORT.
	ReadyFrom []int
}

// StartLimits returns the limits of a child's current or next start. They are not stored in its spec,
// so that a change of a default restarts nothing.
func (s *State) StartLimits(c *Child) StartLimits {
	limits := StartLimits{Ready: c.InitTimeout(), Proven: c.hasRunItsSpec()}
	if c.hasDefaultReadyLimit() && s.repeatsSuccessfulStart(c) { // a kill would only repeat its work
		limits.Longest = longestRestart
	}
	if !s.has(feature.PatientStarts) || c.Spec.Behavior != sup.ExecBehavior {
		return limits
	}
	limits.Report = slowStartInterval
	switch {
	case !s.mustListen(c) || limits.Proven:
	case !c.Stateful && !c.Spec.HasInitTimeout():
		limits.Listen, limits.Patience = listenTimeout, listenClientTimeout
	case c.Swap != nil && s.HasLegacyDefaults(c.Key.Supervisor, c.Spec) && fitsLegacyTimeout(c.Spec):
		// In an update, the ready condition keeps its earlier timeout. The longer one of a child with a
		// volume applies only to the wait for its port.
		limits.Ready, limits.Listen = sup.DefaultInitTimeout, limits.Ready
	}
	if s.has(feature.OverdueStarts) && !c.Spec.HasInitTimeout() && !c.Spec.IsJob() && c.Schedule == nil {
		limits.allowMigration(c)
	}
	return limits
}

// allowMigration adapts the limits of a command without init_timeout. A program that has yet to listen may be migrating
// its database, so it is reported instead of being killed. One that listens shows whether it works.
func (limits *StartLimits) allowMigration(c *Child) {
	switch {
	case c.Stateful:
		limits.Patience = listenClientTimeout
		if c.Spec.Route != nil && c.Swap != nil {
			limits.Errors = sup.DefaultInitTimeout
		}
	case (!limits.Proven || c.changedWhileStopped()) && hasEntrance(c.Spec):
		limits.Listen, limits.Patience = listenTimeout, listenClientTimeout
		if c.Spec.Route != nil {
			limits.ReadyFrom = []int{c.Spec.Route.Port}
		}
		for _, p := range c.Spec.Publish {
			limits.ReadyFrom = append(limits.ReadyFrom, p.Port)
		}
	}
}

// mustListen reports whether the start of c lasts until it listens, on the port of its route or on AwaitedPorts.
func (s *State) mustListen(c *Child) bool { return c.Spec.Route != nil || len(s.AwaitedPorts(c)) > 0 }

// AwaitedPorts returns the ports on which a child that an apply starts must listen, because they are published and
// worked before the apply, also behind a route (S50b).
// 0 stands for its PORT.
func (s *State) AwaitedPorts(c *Child) (ports []int) {
	if len(c.Spec.Publish) == 0 || c.hasRunItsSpec() || c.Schedule != nil {
		return nil
	}
	rec := s.Supervisor(TopLevel(c.Key.Supervisor))
	for _, p := range c.Spec.Publish {
		wasRouted := c.Swap != nil && c.Swap.Old.Route != nil && c.Swap.Old.Route.Port == p.Port && s.has(feature.LastCopy)
		if wasRouted || rec != nil && rec.applying() && slices.Contains(rec.Op.Listening, p.Listen.Port()) {
			ports = append(ports, p.Port)
		}
	}
	return ports
}

// IsRevertible reports whether a failed start of c brings back a child that an apply has stopped, so that the start
// should last long enough to fail (S49). That excludes groups, because they are down meanwhile.
func (s *State) IsRevertible(c *Child) bool {
	rec := s.Supervisor(c.Key.Supervisor)
	isUnpaired := c.inStep(stepActive) && !c.Started() && slices.Contains(rec.Op.Unpaired, c.Spec.ManifestID())
	return (c.Swap != nil || isUnpaired) && !rec.Spec.Strategy.InOrder()
}

// hasRunItsSpec is false during a child's first start and during its update.
func (c *Child) hasRunItsSpec() bool { return c.Started() && c.Swap == nil }

// changedWhileStopped reports whether c has got its spec from an apply that left it stopped, and has yet to run it.
func (c *Child) changedWhileStopped() bool {
	return c.LastExit != nil && c.LastExit.BeforeChange && !c.crashedLast()
}

// hasDefaultReadyLimit reports whether c is a command that must be ready within the general default.
func (c *Child) hasDefaultReadyLimit() bool {
	return c.Spec.Behavior == sup.ExecBehavior && c.InitTimeout() == sup.DefaultInitTimeout && !c.Spec.HasInitTimeout()
}

// repeatsSuccessfulStart is stricter than hasRunItsSpec, for which a waived first start is enough. It also covers
// the new records that children get when their supervisor is restarted or resumed.
func (s *State) repeatsSuccessfulStart(c *Child) bool {
	for {
		if specChanged := c.Swap != nil || c.LastExit != nil && c.LastExit.BeforeChange; specChanged {
			return false
		}
		if c.LastNode != "" || c.IsSupervisor() && c.Started() {
			return true
		}
		name := c.Key.Supervisor
		if rec := s.Supervisor(name); rec == nil || !rec.starting() {
			return false
		}
		if _, c = s.parent(name); c == nil {
			return s.trees.Get(name).startMode() == startResume
		}
	}
}

// startProgress returns the last report about the start in progress, or nil.
func (c *Child) startProgress() *StartProgress {
	if c.Phase != Placed || c.Readiness == nil || c.Disconnected() {
		return nil
	}
	return c.Readiness.Start
}

// isOverdue reports whether a start has taken longer than StartLimits.Patience.
func (s *State) isOverdue(c *Child) bool {
	p, limit := c.startProgress(), s.StartLimits(c).Patience
	if p == nil || limit == 0 || p.Elapsed < limit {
		return false
	}
	return p.Port != 0 || s.has(feature.OverdueStarts) && p.Left > sup.DefaultInitTimeout
}

// givesWay reports whether a newer apply or a drain may end the overdue start of c. A child with a volume may be
// creating or migrating its data, and would later take the half for the whole. It gives way only if a site that has
// worked is down.
func (s *State) givesWay(c *Child) bool {
	return s.isOverdue(c) && (!c.Stateful || c.Spec.Route != nil && c.Swap != nil && c.LastNode != "")
}

// isProtected reports whether c may be migrating a database, so that neither a newer apply nor a drain may
// stop it (S55a).
func (s *State) isProtected(c *Child) bool {
	startsNewSpec := c.Phase == Placed && s.mustListen(c) && !c.hasRunItsSpec()
	return startsNewSpec && s.has(feature.ProtectedStarts) && !s.unreachable(c) && !s.givesWay(c)
}

// hasProtectedStart reports whether a child in a supervisor's tree is protected.
func (s *State) hasProtectedStart(sv *supervisor) bool {
	for c := range s.busyWorkers(sv) {
		if s.isProtected(c) {
			return true
		}
	}
	return false
}

// isAddingProtectedChild reports whether a request waits for a protected first start in a supervisor's tree.
// sv may be nil.
func (s *State) isAddingProtectedChild(sv *supervisor) bool {
	if sv == nil || sv.busy()+sv.subs == 0 {
		return false
	}
	if t := sv.record.Spec.ChildTemplate; t != nil && t.Route == nil && t.Supervisor == nil {
		return false // no child has a route, so skip a long scan that would run at every entry
	}
	for c := range sv.children.All() {
		beingAdded := c.isBeingAdded()
		var found bool
		switch {
		case !c.IsSupervisor():
			found = beingAdded && s.isProtected(c)
		case beingAdded:
			found = s.hasProtectedStart(s.subtree(c))
		default:
			found = s.isAddingProtectedChild(s.subtree(c))
		}
		if found {
			return true
		}
	}
	return false
}

// isBeingAdded reports whether a request waits for the first start of c.
func (c *Child) isBeingAdded() bool { return !c.Started() && len(c.Waiters) > 0 }

// busyWorkers yields the workers in a supervisor's tree that are starting on a node or stopping. sv may be nil.
func (s *State) busyWorkers(sv *supervisor) iter.Seq[*Child] {
	return func(yield func(*Child) bool) { s.visitBusyWorkers(sv, yield) }
}

func (s *State) visitBusyWorkers(sv *supervisor, visit func(*Child) bool) bool {
	if sv == nil || sv.busy()+sv.subs == 0 {
		return true
	}
	for c := range sv.children.All() {
		more := true
		if c.IsSupervisor() {
			more = s.visitBusyWorkers(s.subtree(c), visit)
		} else if c.Phase == Placed || c.Phase == Stopping {
			more = visit(c)
		}
		if !more {
			return false
		}
	}
	return true
}

// fitsLegacyTimeout reports whether a spec has the default init_timeout, and could be ready within it.
func fitsLegacyTimeout(spec *sup.ChildSpec) bool {
	command, _ := sup.ParseExecArgs(spec.Args)
	isDefault := spec.InitTimeout == nil || *spec.InitTimeout == sup.DefaultInitTimeout
	return isDefault && (command.Ready == nil || command.Ready.After < sup.DefaultInitTimeout)
}

func hasEntrance(spec *sup.ChildSpec) bool { return spec.Route != nil || len(spec.Publish) > 0 }
