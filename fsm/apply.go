package fsm

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// Apply applies one log entry: its commands in order, then its placements, then its placement
// failures. It is a pure function of the state and the entry. It panics on a broken invariant or
// an empty command, because a replica that cannot follow the log must stop. The state keeps
// references to the values that the commands point to, which must not be modified afterwards.
func (s *State) Apply(index uint64, e Entry) Applied {
	if index <= s.index {
		panic(fmt.Sprintf("fsm: apply: entry %d after entry %d", index, s.index))
	}
	s.index, s.wall, s.clock = index, e.Wall, max(s.clock, e.Clock)
	s.turn = turn{
		rev:     s.turn.rev + 1,
		applied: Applied{Index: index, Results: make([]Result, len(e.Commands))},
		open:    map[string]int{},
		room:    entryBudget(e.Most),
	}
	if n := len(e.Commands) + len(e.Placements); n > 64 {
		s.turn.applied.Changed = make([]sup.Key, 0, n)
	}
	s.requests.expire(s.clock, MaxKeys)
	s.expireDeliveries()
	s.expireStaged()
	for i := range e.Commands {
		s.turn.applied.Results[i] = s.command(i, &e.Commands[i])
		s.advanceAll()
	}
	s.pace()
	for _, p := range e.Placements {
		s.place(p)
	}
	for _, u := range e.Unplaced {
		s.unplaced(u)
		s.advanceAll() // propagate the failure now, so that it is handled once
	}
	if s.advanceAll(); len(e.Unplaced) > 0 {
		s.pace()
	}
	s.enforceRetention()
	s.nextIncomplete() // drops supervisors that have stopped
	s.requests.expire(s.clock, MaxKeys)
	a := s.turn.applied
	a.LastEvent = s.history.newest
	s.turn = turn{rev: s.turn.rev}
	return a
}

// command applies one command and returns its result. If the request finishes later in the same
// entry, complete replaces that result.
func (s *State) command(i int, c *Command) Result {
	switch {
	case c.Bootstrap != nil:
		return s.bootstrap(c.Bootstrap)
	case c.Establish != nil:
		return s.establish(c.Establish)
	case c.Tick != nil:
		return Result{Status: OK}
	case c.Register != nil:
		return s.register(c.Register)
	case c.NodeDown != nil:
		return s.nodeDown(c.NodeDown)
	case c.Leave != nil:
		return s.leave(c.Leave)
	case c.Left != nil:
		return s.left(c.Left)
	case c.Report != nil:
		return s.report(c.Report)
	case c.Move != nil:
		return s.move(c.Move)
	case c.Abandon != nil:
		return s.abandon(c.Abandon)
	case c.SetTTL != nil:
		return s.setTTL(c.SetTTL)
	case c.TTLRetired != nil:
		return s.ttlRetired(c.TTLRetired)
	case c.Bump != nil:
		return s.bump(c.Bump)
	case c.Released != nil:
		return s.released(c.Released)
	case c.Delivered != nil:
		return s.delivered(c.Delivered)
	case c.Servers != nil:
		return s.setServers(c.Servers)
	case c.Checkpoint != nil:
		return s.checkpoint(c.Checkpoint)
	case c.AdvanceSchedule != nil:
		return s.advanceSchedule(c.AdvanceSchedule)
	case c.ExpireRun != nil:
		return s.expireRun(c.ExpireRun)
	case c.CarryOn != nil:
		return s.continueBatch()
	case c.Stage != nil:
		return s.stage(c.Request, c.Stage)
	}
	return s.executeOnce(i, c)
}

// request executes a client request. A Pending request stays under its key until complete is
// called.
func (s *State) request(key string, c *Command) Result {
	if c = s.withStaged(c); c == nil {
		return refused(busy("the upload of this manifest expired before it was complete; try again", 0))
	}
	if key != "" && s.staged.get(key) != nil {
		s.staged.drop(key)
	}
	switch {
	case c.StartSupervisor != nil:
		return s.startSupervisor(key, c.StartSupervisor)
	case c.StopSupervisor != nil:
		return s.stopSupervisor(key, c.StopSupervisor)
	case c.StartChild != nil:
		return s.submitChildRequest(key, c.StartChild.Supervisor, Queued{Key: key, StartChild: c.StartChild})
	case c.TerminateChild != nil:
		return s.terminateChild(key, c.TerminateChild)
	case c.ApplyManifest != nil:
		return s.applyManifest(key, c.ApplyManifest)
	case c.RestartChild != nil:
		if c.RestartChild.Now {
			s.killChild(c.RestartChild.Key)
		}
		return s.submitChildRequest(key, c.RestartChild.Key.Supervisor, Queued{Key: key, RestartChild: c.RestartChild})
	case c.StopChild != nil:
		return s.stopChild(key, c.StopChild)
	case c.ResumeSupervisor != nil:
		return s.resumeSupervisor(key, c.ResumeSupervisor)
	case c.PurgeSupervisor != nil:
		return s.purgeSupervisor(c.PurgeSupervisor)
	case c.Rollback != nil:
		return s.rollback(key, c.Rollback)
	case c.Activate != nil:
		return s.activate(key, c.Activate)
	case c.Passivate != nil:
		return s.passivate(c.Passivate)
	case c.RollingRestart != nil:
		return s.submitChildRequest(key, c.RollingRestart.Supervisor, Queued{Key: key, RollingRestart: c.RollingRestart})
	case c.CancelRollout != nil:
		return s.cancelRollout(c.CancelRollout)
	case c.ControlSchedule != nil:
		return s.controlSchedule(c.ControlSchedule)
	case c.Drain != nil:
		return s.drainNode(c.Drain)
	case c.ForgetNode != nil:
		return s.forgetNode(c.ForgetNode)
	case c.ReleaseNode != nil:
		return s.releaseNode(c.ReleaseNode)
	case c.ShutdownCluster != nil:
		return s.shutdownCluster()
	case c.Rebalance != nil:
		return s.rebalance(c.Rebalance)
	case c.Deliver != nil:
		return s.deliver(key, c.Deliver)
	case c.Upgrade != nil:
		return s.upgrade(c.Upgrade)
	case c.Set != nil:
		return s.set(c.Set)
	case c.SetName != nil:
		return s.setName(c.SetName)
	}
	panic(fmt.Sprintf("fsm: apply: entry %d has an empty command", s.index))
}

// stale is the result of a command whose precondition does not hold; it changed nothing.
func stale() Result { return Result{Status: Stale} }

func done(n sup.Name, id sup.ChildID) Result {
	return Result{Status: OK, Outcome: &Outcome{Supervisor: n, Child: id}}
}
