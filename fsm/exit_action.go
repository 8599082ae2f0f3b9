package fsm

import sup "github.com/supnode/supnode/supervisor"

// fate is what becomes of a child whose incarnation ends. Apply carries it out (meet); by it the leader foresees who will want a
// node (predict.go).
type fate uint8

const (
	goesAlong   fate = iota + 1 // its supervisor stops, and takes it along
	givesWay                    // to what a change of the manifest has in its place
	rests                       // it is down and stays there (S2)
	restsByHand                 // likewise, because somebody stopped it (S47)
	neverBegan                  // its first start failed, and is not tried again (S12, S31)
	leavesGroup                 // its group comes up without it (S3), which is no end that S38 counts
	isOver                      // it has ended for good
	runsAgain                   // by itself
	fails                       // it runs again, and with it those whom the strategy puts in its reach
)

// fateOf is the fate of a child that holds a slot: its incarnation ends for a reason; init says that it was its init that failed.
func (sv *supervisor) fateOf(c *Child, reason sup.ExitReason, init bool) fate {
	lost := reason == sup.ExitNodeDown
	switch {
	case c.Phase == Stopping:
		return sv.fateOfStopped(c)
	case sv.record.stopping():
		return goesAlong
	case c.goesByChange():
		return givesWay
	case init && (!c.Started() || c.Part == PartStarts):
		return neverBegan
	case lost && !c.Started():
		return runsAgain
	case sv.goesDown(c):
		return fateInGroup(c)
	}
	verdict := c.Spec.Restart.OnExit(reason)
	if lost {
		verdict = c.Spec.Restart.OnNodeLoss()
	}
	switch {
	case verdict == sup.RunAgain:
		return fails
	case verdict == sup.StayDown && sv.record.Spec.Strategy.Keeps():
		return rests
	}
	return isOver
}

// fateOfStopped is that of a child which was asked to stop, by what that was for.
func (sv *supervisor) fateOfStopped(c *Child) fate {
	switch {
	case sv.record.stopping():
		return goesAlong
	case c.Why == WhyTerminate:
		return isOver
	case c.goesByChange() || c.Why == WhyChange:
		return givesWay
	case c.Why == WhyHalt:
		return restsByHand
	case c.Why == WhyGroup || c.Why == WhyMove && sv.goesDown(c): // on its way off a node that leaves, and then its group fails
		return fateInGroup(c)
	case c.Why == WhyMove && c.Started() && c.Spec.Restart.OnNodeLoss() == sup.Remove:
		return isOver
	case c.Why == WhyRestart || c.Why == WhyMove:
		return runsAgain
	}
	panic("fsm: slot guard: a slot was stopped for no reason")
}

// fateInGroup is that of a child of a group that goes down, however it ended. One whose first init was outstanding starts with the group.
func fateInGroup(c *Child) fate {
	if c.Started() && c.Spec.Restart.OnGroupRestart() == sup.Remove {
		return leavesGroup
	}
	return runsAgain
}

// meet carries out the fate of a child whose slot is free now. When it failed, avoid are the nodes to leave out while another is
// eligible. p is for those who wait for it to run when it does not; nil = it has ended.
func (s *State) meet(sv *supervisor, c *Child, f fate, avoid []sup.NodeName, p *sup.Problem) {
	if p == nil && (f == leavesGroup || f == isOver) {
		p = endedProblem(c)
	}
	switch f {
	case goesAlong:
		s.drop(sv, c, nil)
	case givesWay:
		if c.goesByChange() {
			s.wentByChange(sv, c)
		} else {
			s.succeed(sv, c)
		}
	case rests:
		s.significantEnds(sv, c)
	case restsByHand:
		s.halt(sv, c)
	case neverBegan:
		s.giveUpStart(sv, c, p)
	case leavesGroup:
		s.remove(sv, c, p)
	case isOver:
		s.endForGood(sv, c, p)
	case runsAgain:
		s.again(sv, c)
	case fails:
		s.crashed(sv, c, avoid)
		if c = sv.children.get(c.Key.Child); p != nil && c != nil && s.version >= 2 {
			s.answerRunners(sv, c, explained(p, "; it is tried again, as after a crash"))
		}
	}
}
