package fsm

import (
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A new release of a program may be unable to decode the arguments that an earlier one stored. That is no
// crash. The child is retried until an apply or another program ends the wait, and other operations treat
// it like a child without an eligible node (S19). New arguments instead fail the request that brought them.

func (s *State) reportsUndecodable(r *Report) bool {
	return r.Undecodable && s.has(feature.UndecodableArgs)
}

// waitsForDecoder reports whether the starting child c is retried if no node can decode its arguments.
func (s *State) waitsForDecoder(sv *supervisor, c *Child) bool {
	if c.Phase != Placed {
		return false
	}
	switch sv.exitActionOf(c, sup.ExitError, failedInit) {
	case exitCrash:
		return true
	case exitRemove: // a temporary child of a template is worth keeping only for its state
		return c.Kept != nil || !sv.record.hasTemplate()
	case exitAbortStart: // a sub-supervisor restarts with new records, which are all in their first start
		startedByApply := s.findUpwards(c, func(c *Child) bool { return c.Part == PartStarts }) != nil
		return s.isRestartingSubtree(sv) && !startedByApply
	}
	return false
}

// awaitDecoder frees the slot of a child whose arguments no node can decode, and retries it later.
func (tx *txn) awaitDecoder(sv *supervisor, c *Child, r *Report) {
	p, avoid := tx.initFailedProblem(c.Key, c.Node, truncate(r.Detail, MaxDetail)), tx.triedNodes(c)
	c = tx.free(sv, c, sup.ExitError, r.Detail)
	if tx.failRolloutOnExit(sv, c, exitCrash, p) {
		return
	}
	c = tx.retryUnfit(sv, c, avoid)
	c.LastExit.Undecodable = true
	p = explained(p, "; it will be retried")
	if sv.record.Spec.Strategy.InOrder() {
		tx.waitsForNode(sv, c, p)
		return
	}
	if !c.Started() { // the sub-supervisor finishes its restart without c
		c.waiveFirstStart()
		tx.countInitDone(sv)
	}
	tx.answerStartWaiters(sv, c, p)
}
