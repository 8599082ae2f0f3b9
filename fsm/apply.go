package fsm

import (
	"fmt"

	"github.com/supnode/supnode/internal/feature"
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
	tx := s.begin()
	tx.applied = Applied{Index: index, Results: make([]Result, len(e.Commands))}
	tx.open, tx.room = map[string]int{}, entryBudget(e.Most)
	if n := len(e.Commands) + len(e.Placements); n > 64 {
		tx.applied.Changed = make([]sup.Key, 0, n)
	}
	tx.requests.expire(tx.clock, MaxKeys)
	tx.expireDeliveries()
	tx.expireStaged()
	for i := range e.Commands {
		tx.applied.Results[i] = tx.command(i, &e.Commands[i])
		tx.advanceAll()
	}
	tx.pace()
	for _, p := range e.Placements {
		tx.place(p)
	}
	for _, u := range e.Unplaced {
		tx.unplaced(u)
		tx.advanceAll() // propagate the failure now, so that it is handled once
	}
	tx.advanceAll()
	if len(e.Unplaced) > 0 {
		tx.pace()
	}
	tx.enforceRetention()
	tx.nextIncomplete() // drops supervisors that have stopped
	tx.requests.expire(tx.clock, MaxKeys)
	tx.applied.LastEvent = tx.history.newest
	return tx.applied
}

// command applies one command and returns its result. If the request finishes later in the same
// entry, complete replaces that result.
func (tx *txn) command(i int, c *Command) Result {
	switch {
	case c.Bootstrap != nil:
		return tx.bootstrap(c.Bootstrap)
	case c.Establish != nil:
		return tx.establish(c.Establish)
	case c.Tick != nil:
		return Result{Status: OK}
	case c.Register != nil:
		return tx.register(c.Register)
	case c.NodeDown != nil:
		return tx.nodeDown(c.NodeDown)
	case c.Leave != nil:
		return tx.leave(c.Leave)
	case c.Left != nil:
		return tx.nodeLeft(c.Left)
	case c.Report != nil:
		return tx.report(c.Report)
	case c.Move != nil:
		return tx.move(c.Move)
	case c.Abandon != nil:
		return tx.abandon(c.Abandon)
	case c.SetTTL != nil:
		return tx.setTTL(c.SetTTL)
	case c.TTLRetired != nil:
		return tx.ttlRetired(c.TTLRetired)
	case c.Bump != nil:
		return tx.bump(c.Bump)
	case c.Released != nil:
		return tx.endHold(c.Released)
	case c.Delivered != nil:
		return tx.completeDelivery(c.Delivered)
	case c.Servers != nil:
		return tx.setServers(c.Servers)
	case c.Checkpoint != nil:
		return tx.checkpoint(c.Checkpoint)
	case c.AdvanceSchedule != nil:
		return tx.advanceSchedule(c.AdvanceSchedule)
	case c.ExpireRun != nil:
		return tx.expireRun(c.ExpireRun)
	case c.CarryOn != nil:
		return tx.continueBatch()
	case c.Stage != nil:
		return tx.stage(c.Request, c.Stage)
	}
	return tx.executeOnce(i, c)
}

// request executes a client request. A Pending request stays under its key until complete is
// called.
func (tx *txn) request(key string, c *Command) Result {
	if c = tx.withStaged(c); c == nil {
		return refused(busy("the upload of this manifest expired before it was complete; try again", 0))
	}
	if key != "" && tx.staged.Get(key) != nil {
		tx.staged.Delete(key)
	}
	switch {
	case c.StartSupervisor != nil:
		return tx.startSupervisor(key, c.StartSupervisor)
	case c.StopSupervisor != nil:
		return tx.stopSupervisor(key, c.StopSupervisor)
	case c.StartChild != nil:
		return tx.submitChildRequest(key, c.StartChild.Supervisor, Queued{Key: key, StartChild: c.StartChild})
	case c.TerminateChild != nil:
		return tx.terminateChild(key, c.TerminateChild)
	case c.ApplyManifest != nil:
		return tx.applyManifest(key, c.ApplyManifest)
	case c.RestartChild != nil:
		if c.RestartChild.Now {
			tx.killChild(c.RestartChild.Key)
		}
		return tx.submitChildRequest(key, c.RestartChild.Key.Supervisor, Queued{Key: key, RestartChild: c.RestartChild})
	case c.StopChild != nil:
		return tx.stopChild(key, c.StopChild)
	case c.ResumeSupervisor != nil:
		return tx.resumeSupervisor(key, c.ResumeSupervisor)
	case c.PurgeSupervisor != nil:
		return tx.purgeSupervisor(c.PurgeSupervisor)
	case c.Rollback != nil:
		return tx.rollback(key, c.Rollback)
	case c.Activate != nil:
		return tx.activate(key, c.Activate)
	case c.Passivate != nil:
		return tx.passivate(c.Passivate)
	case c.RollingRestart != nil:
		return tx.submitChildRequest(key, c.RollingRestart.Supervisor, Queued{Key: key, RollingRestart: c.RollingRestart})
	case c.CancelRollout != nil:
		return tx.cancelRollout(c.CancelRollout)
	case c.ControlSchedule != nil:
		return tx.controlSchedule(c.ControlSchedule)
	case c.Drain != nil:
		return tx.drainNode(c.Drain)
	case c.ForgetNode != nil:
		return tx.forgetNode(c.ForgetNode)
	case c.ReleaseNode != nil:
		return tx.releaseNode(c.ReleaseNode)
	case c.ShutdownCluster != nil:
		return tx.shutdownCluster()
	case c.Rebalance != nil:
		return tx.rebalance(c.Rebalance)
	case c.Deliver != nil:
		return tx.deliver(key, c.Deliver)
	case c.Upgrade != nil:
		return tx.upgrade(c.Upgrade)
	case c.Set != nil:
		return tx.set(c.Set)
	case c.SetName != nil:
		return tx.setName(c.SetName)
	}
	panic(fmt.Sprintf("fsm: apply: entry %d has an empty command", tx.index))
}

// executeOnce executes a client request once (S36). It is marked pending before anything can complete it.
func (tx *txn) executeOnce(i int, c *Command) Result {
	if res, known := tx.knownResult(c.Request); known {
		return res
	}
	key := ""
	if r := c.Request; r != nil && r.Key != "" {
		key = r.Key
		tx.requests.begin(&request{Key: key, Hash: r.Hash, Own: r.Own, Born: tx.clock, Deliver: c.Deliver})
		tx.open[key] = i
	}
	res := tx.request(key, c)
	if r := c.Request; r != nil && r.By != "" && tx.has(feature.AuditEvents) && c.Deliver == nil && (res.Status == OK || res.Status == Pending) {
		tx.emit(c.requested())
	}
	_, open := tx.open[key]
	switch {
	case res.Status == Pending && key != "" && !open:
		return tx.applied.Results[i]
	case res.Status == Pending:
		return res
	}
	return tx.settle(key, res)
}

// requested is the event that tells who asked for a change.
func (c *Command) requested() sup.Event {
	k := c.Concerns()
	e := sup.Event{Type: sup.EventChangeRequested, By: c.Request.By, Supervisor: k.Supervisor, Child: k.Child}
	switch {
	case c.StartSupervisor != nil:
		e.Reason = "start_supervisor"
	case c.StopSupervisor != nil:
		e.Reason = "stop_supervisor"
	case c.ApplyManifest != nil:
		e.Reason = "apply"
	case c.ResumeSupervisor != nil:
		e.Reason = "resume_supervisor"
	case c.PurgeSupervisor != nil:
		e.Reason = "purge_supervisor"
	case c.Rollback != nil:
		e.Reason = "rollback"
	case c.ControlSchedule != nil:
		e.Reason = string(c.ControlSchedule.Action) + "_schedule"
	case c.StartChild != nil:
		e.Reason = "start_child"
	case c.TerminateChild != nil:
		e.Reason = "terminate_child"
	case c.StopChild != nil:
		e.Reason = "stop_child"
	case c.Activate != nil:
		e.Reason = "activate_child"
	case c.RestartChild != nil:
		e.Reason = "restart_child"
	case c.Drain != nil && c.Drain.Undo:
		e.Reason, e.Node = "undrain", c.Drain.Node
	case c.Drain != nil:
		e.Reason, e.Node = "drain", c.Drain.Node
	case c.ReleaseNode != nil:
		e.Reason, e.Node = "release_node", c.ReleaseNode.Node
	case c.ShutdownCluster != nil:
		e.Reason = "shutdown_cluster"
	case c.ForgetNode != nil:
		e.Reason, e.Node = "remove_node", c.ForgetNode.Node
	case c.RollingRestart != nil:
		e.Reason, e.Child = "restart", c.RollingRestart.Set
	case c.CancelRollout != nil:
		e.Reason = "cancel"
	case c.Rebalance != nil:
		e.Reason = "rebalance"
	case c.Upgrade != nil:
		e.Reason = "upgrade"
	case c.Set != nil:
		e.Reason = "cluster_set"
	case c.SetName != nil && c.SetName.Key == sup.Key{}:
		e.Reason = "delete_name"
	case c.SetName != nil:
		e.Reason = "put_name"
	}
	return e
}
