package fsm

import (
	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Prospect is a child that is predicted to need a node once a command is applied.
type Prospect struct {
	Child    *Child // the record as it will be at placement time
	Selector sup.Selector
	Home     sup.NodeName // of its supervisor
	Cursor   sup.NodeName // of its supervisor
	Spread   string       // of its supervisor
	// Nth is the predicted number in a template child's ID, assuming that no other is created
	// first. It is 0 for an explicit ID.
	Nth uint64
}

// Prospects predicts the children that a command will start, so that the leader can place them in
// the same entry. Mistakes are harmless: Apply ignores surplus placements, and a later entry adds
// missing ones. most is the entry's Most.
func (s *State) Prospects(c Command, limit ...int) []Prospect {
	most := 0
	if len(limit) > 0 {
		most = limit[0]
	}
	if s.onHold || c.Request != nil && s.requests.get(c.Request.Key) != nil {
		return nil
	}
	switch {
	case c.StartSupervisor != nil:
		if whole := s.withStaged(&c); whole != nil {
			return s.prospectsOfStart(whole.StartSupervisor, most)
		}
	case c.ApplyManifest != nil:
		if whole := s.withStaged(&c); whole != nil {
			return s.prospectsOfApply(whole.ApplyManifest, most)
		}
	case c.CarryOn != nil:
		return s.prospectsOfContinuation(most)
	case c.StartChild != nil:
		if sv := s.supervisors.Get(c.StartChild.Supervisor); sv.idle() {
			return sv.prospectOfAdd(c.StartChild)
		}
	case c.Activate != nil:
		return s.prospectsOfActivate(c.Activate)
	case c.RestartChild != nil:
		sv := s.supervisors.Get(c.RestartChild.Key.Supervisor)
		if child := s.Child(c.RestartChild.Key); child != nil && sv.idle() && child.Phase == Unplaced && child.Why == 0 {
			return sv.prospectsOfChild(child, nil)
		}
	case c.Report != nil:
		if child := s.Child(c.Report.Key); child != nil && child.Inc == c.Report.Inc && child.Phase != Unplaced {
			return s.prospectOfReport(c.Report, child)
		}
	case c.NodeDown != nil:
		return s.withoutKept(s.prospectsOfLoss(c.NodeDown.Node, c.NodeDown.Session, c.NodeDown.Crash, most), !c.NodeDown.Proven)
	case c.Left != nil:
		return s.prospectsOfLoss(c.Left.Node, c.Left.Session, nil, most)
	case c.Register != nil:
		return s.withoutKept(s.prospectsOfLoss(c.Register.Node, c.Register.Replaces, c.Register.Crash, most), c.Register.Resumes)
	case c.Abandon != nil:
		return s.prospectsOfAbandon(c.Abandon)
	}
	return nil
}

func (sv *supervisor) prospectOfAdd(c *StartChild) []Prospect {
	if c == nil {
		return nil
	}
	if sv.record.simple() && c.Spec == nil {
		spec := sv.record.next(c.Args)
		p := sv.prospect(&Child{Key: sup.Key{Supervisor: sv.record.Name, Child: spec.ID}, Spec: &spec}, nil)
		p.Nth = sv.record.NextOrder + 1
		return []Prospect{p}
	}
	if c.Spec == nil || sv.children.Get(c.Spec.ID) != nil {
		return nil
	}
	return sv.prospectsOfChild(&Child{Key: sup.Key{Supervisor: sv.record.Name, Child: c.Spec.ID}, Spec: c.Spec}, nil)
}

// prospectOfDue predicts the start of the next child in order, unless it is backing off (S20).
func (sv *supervisor) prospectOfDue(c *Child, avoid []sup.NodeName) []Prospect {
	if c.NotBefore != 0 {
		return nil
	}
	return sv.prospectsOfChild(c, avoid)
}

// prospectsOfChild predicts the placements for a starting child, or for a sub-supervisor's
// children.
func (sv *supervisor) prospectsOfChild(c *Child, avoid []sup.NodeName) []Prospect {
	return sv.someOfChild(c, avoid, 0)
}

// someOfChild are at most so many of them; 0 = all.
func (sv *supervisor) someOfChild(c *Child, avoid []sup.NodeName, most int) []Prospect {
	if c.Spec.Schedule != nil { // it starts idle
		return nil
	}
	if !c.IsSupervisor() {
		return []Prospect{sv.prospect(c, avoid)}
	}
	spec := *c.Spec.Supervisor
	if spec.Selector == nil {
		selector := sv.record.selector()
		spec.Selector = &selector
	}
	return prospectsOfSupervisor(&Supervisor{Name: c.Key.Supervisor.Sub(c.Key.Child), Spec: &spec, Home: sv.record.Home}, most)
}

func (sv *supervisor) prospect(c *Child, avoid []sup.NodeName) Prospect {
	p := Prospect{
		Child: &Child{Key: c.Key, Spec: c.Spec, Order: c.Order, Wants: true, LastNode: c.LastNode, RestartCount: c.RestartCount, Toward: c.Toward,
			Suspect: c.Suspect},
		Home: sv.record.Home, Cursor: sv.record.Cursor, Selector: sv.record.selector(), Spread: sv.record.placing().Spread,
	}
	if c.Spec.Selector != nil {
		p.Selector = *c.Spec.Selector
	}
	switch {
	case c.Due:
		p.Child.Avoid = c.Avoid
	default:
		p.Child.Avoid = avoid
	}
	return p
}

func (s *State) prospectsOfStart(c *StartSupervisor, most int) []Prospect {
	if sv := s.supervisors.Get(c.Spec.Name); sv != nil && sv.record.Status != sup.StatusStopped {
		return nil
	}
	return prospectsOfSupervisor(&Supervisor{Name: c.Spec.Name, Spec: &c.Spec, Home: c.Home}, most)
}

// prospectsOfSupervisor predicts the placements for a starting supervisor whose spec includes all
// children.
func prospectsOfSupervisor(rec *Supervisor, most int) []Prospect {
	children := rec.Spec.Children
	if rec.Spec.Strategy.InOrder() {
		children = children[:min(len(children), 1)]
	}
	return (&supervisor{record: rec}).prospectsOfInitial(children, entryBudget(most))
}

// prospectsOfInitial predicts at most limit placements for a starting supervisor's initial
// children.
func (sv *supervisor) prospectsOfInitial(children []sup.ChildSpec, limit int) []Prospect {
	prospects := make([]Prospect, 0, min(len(children), limit))
	selector := sv.record.selector()
	for i := 0; i < len(children) && len(prospects) < limit; i++ {
		spec := &children[i]
		// Before the start, the state may have a stopped supervisor of this name with another selector.
		if !sv.record.starting() && spec.Selector == nil && spec.Supervisor == nil {
			spec = new(*spec)
			spec.Selector = &selector
		}
		prospects = append(prospects, sv.someOfChild(&Child{Key: sup.Key{Supervisor: sv.record.Name, Child: spec.ID}, Spec: spec}, nil, limit-len(prospects))...)
	}
	return prospects
}

func (s *State) prospectOfReport(r *Report, c *Child) []Prospect {
	sv, reason, init := s.supervisors.Get(c.Key.Supervisor), r.Reason, r.Kind == ReportInitFailed
	ends := *c
	switch r.Kind {
	case ReportHanging:
		return nil
	case ReportRunning:
		if c.Phase != Placed {
			return nil
		}
		return s.afterInit(sv, c)
	case ReportInitFailed:
		reason = sup.ExitError
	case ReportMoved:
		if c.Phase != Stopping {
			ends.Phase, ends.Why = Stopping, WhyMove
		}
	}
	f := sv.exitActionOf(&ends, reason, init)
	switch {
	case r.Unfit && init && s.hasUntriedNode(sv, c):
		return sv.next([]ending{{child: c, again: true, avoid: s.tried(c)}}, 0)
	case r.Unfit && init && s.has(feature.UnfitNodes) && c.Phase == Placed && f == exitCrash:
		return nil // it waits
	case f == exitWithSupervisor:
		return nil
	case (f == exitReplace || c.stoppedByApply()) && sv.inRollingUpdate():
		return s.prospectsOfSwap(sv, c)
	case c.stoppedByApply(): // it may be the last that the change waits for
		return sv.prospectsOfTakeOver(c)
	case f == exitAbortStart && c.Swap != nil:
		return sv.prospectsOfChildAs(c, c.Swap.Old)
	case reason == sup.ExitNodeDown:
		return s.prospectsOfEnds(sv, []*Child{c}, nil)
	case f != exitCrash:
		return sv.next([]ending{{child: c, again: f == exitRestart}}, 0)
	case c.Spec.Backoff != nil || sv.crashIsUncounted(c) || c.Crashes >= relocateAfter || !s.restartsNow(sv, c):
		return nil
	}
	e := ending{child: c, again: true}
	if init {
		e.avoid = s.tried(c)
	}
	return sv.next([]ending{e}, c.Order)
}

// afterInit predicts the placements that follow a child's start, which may complete its
// supervisor's start.
func (s *State) afterInit(sv *supervisor, c *Child) []Prospect {
	rec, inOrder := sv.record, sv.record.Spec.Strategy.InOrder()
	switch {
	case inOrder && sv.busy() > 1:
		return nil
	case sv.dues > 0:
		return sv.prospectOfDue(sv.nextDue(), nil)
	case rec.starting() && (inOrder || !c.Started() && rec.Op.Left == 1):
		if p, sub := s.parent(rec.Name); p != nil && sub.Phase == Placed {
			return s.afterInit(p, sub)
		}
	}
	if inOrder && len(rec.Queue) > 0 {
		return sv.prospectOfAdd(rec.Queue[0].StartChild)
	}
	return nil
}

func (s *State) prospectsOfLoss(n sup.NodeName, session sup.Session, x *sup.Crash, most int) []Prospect {
	m := s.member(n)
	if m == nil || !m.node.Live() || m.node.Session != session || m.slots.len() == 0 || m.lost.len() > 0 {
		return nil // earlier losses are handled first
	}
	return s.prospectsOfSlots(s.nextLost(&m.slots, entryBudget(most)), x)
}

// prospectsOfSlots predicts the placements for a lost session's slots, by supervisor and start
// order.
func (s *State) prospectsOfSlots(slots []*Child, x *sup.Crash) (prospects []Prospect) {
	for len(slots) > 0 {
		n := inOneSupervisor(slots)
		prospects = append(prospects, s.prospectsOfEnds(s.supervisors.Get(slots[0].Key.Supervisor), slots[:n], x)...)
		slots = slots[n:]
	}
	return prospects
}

// prospectsOfEnds predicts the placements for one supervisor's lost slots, in start order.
func (s *State) prospectsOfEnds(sv *supervisor, slots []*Child, x *sup.Crash) []Prospect {
	if sv.record.stopping() {
		return nil
	}
	ends, failed := make([]ending, 0, len(slots)), uint64(0)
	var swapped []Prospect
	for _, c := range slots {
		f := sv.exitActionOf(c, sup.ExitNodeDown, false)
		if f == exitReplace && sv.inRollingUpdate() {
			swapped = append(swapped, s.prospectsOfSwap(sv, c)...)
			continue
		}
		e := ending{child: c, again: f == exitRestart || f == exitCrash, later: s.blames(x, c)}
		if c.Phase != Stopping {
			e.avoid = []sup.NodeName{c.Node}
		}
		if f == exitCrash && failed == 0 {
			failed = c.Order
		}
		ends = append(ends, e)
	}
	return append(swapped, sv.next(ends, failed)...)
}

// ending is a child exit that a prediction assumes.
type ending struct {
	child *Child
	again bool // it is to run again
	avoid []sup.NodeName
	later bool // but not yet: where a suspect may go is known when the loss is applied (S46)
}

// next predicts which children start after the given exits. failed is the Order of the first
// failure, or 0. An ordered supervisor starts at most one, and none while siblings are starting or
// stopping.
func (sv *supervisor) next(ends []ending, failed uint64) []Prospect {
	if !sv.record.Spec.Strategy.InOrder() {
		prospects := make([]Prospect, 0, len(ends))
		for _, e := range ends {
			if e.again && !e.later {
				prospects = append(prospects, sv.prospectsOfChild(e.child, e.avoid)...)
			}
		}
		return prospects
	}
	ended, busy := make(map[uint64]ending, len(ends)), sv.busy()
	for _, e := range ends {
		ended[e.child.Order] = e
		if e.child.Phase != Running {
			busy--
		}
	}
	from := uint64(1 << 63) // first Order of the stopping group
	if sv.record.Op != nil && sv.record.Op.Down != 0 {
		from = sv.record.Op.Down
	}
	if failed != 0 {
		reach, _ := sv.record.Spec.Strategy.Reach(failed)
		from = min(from, reach)
	}
	if busy > 0 && failed == 0 || sv.upFrom(from, ended) {
		return nil
	}
	first := from // no child before it can be the one
	if sv.dues > 0 {
		first = min(first, sv.dueFrom)
	}
	for _, e := range ends {
		first = min(first, e.child.Order)
	}
	for _, c := range sv.from(max(first, 1) - 1) {
		if c == nil {
			continue
		}
		e, gone := ended[c.Order]
		switch {
		case gone && e.later:
			return nil
		case gone && e.again:
			return sv.prospectOfDue(c, e.avoid)
		case !gone && c.Phase == Unplaced && !c.Halted && (c.Due || c.Order >= from):
			return sv.prospectOfDue(c, nil)
		}
	}
	return nil
}

// upFrom reports whether any child at or after an Order still holds its slot after the given exits.
func (sv *supervisor) upFrom(from uint64, ended map[uint64]ending) bool {
	rows := sv.children.Rows()
	for i := len(rows) - 1; i >= 0 && (rows[i] == nil || rows[i].Order >= from); i-- {
		if rows[i] == nil || rows[i].Phase == Unplaced {
			continue
		}
		if _, gone := ended[rows[i].Order]; !gone {
			return true
		}
	}
	return false
}
