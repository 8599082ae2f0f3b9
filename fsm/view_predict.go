package fsm

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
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

// Prospects predicts the children that a command will start, so that the leader can place them in the same
// entry. Mistakes are harmless: Apply ignores surplus placements, and a later entry adds missing ones. The
// optional limit is Entry.Most, the number of children that the entry may handle.
//
// Only starts, restarts of independent children after an exit or a node loss, and replacements of actors
// are predicted. Other changes and the later steps of an ordered group take one more entry.
func (s *State) Prospects(c Command, limit ...int) []Prospect {
	most := 0
	if len(limit) > 0 {
		most = limit[0]
	}
	if s.onHold || c.Request != nil && s.requests.get(c.Request.Key) != nil {
		return nil
	}
	switch {
	case c.StartSupervisor != nil, c.ApplyManifest != nil:
		return s.prospectsOfStart(s.withStaged(&c), most)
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
		if child := s.Child(c.RestartChild.Key); child != nil && sv.idle() && child.Phase == Unplaced && child.Why == whyNone {
			return sv.prospectsOfChild(child, nil)
		}
	case c.Report != nil && c.Report.Kind.Final():
		if child := s.Child(c.Report.Key); child != nil && child.Inc == c.Report.Inc && child.Phase != Unplaced {
			return s.prospectsOfExit(c.Report, child)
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
	if sv.record.hasTemplate() && c.Spec == nil {
		spec := sv.record.nextTemplateChild(c.Args)
		p := sv.prospect(&Child{Key: sup.Key{Supervisor: sv.record.Name, Child: spec.ID}, Spec: &spec}, nil)
		p.Nth = sv.record.NextOrder + 1
		return []Prospect{p}
	}
	if c.Spec == nil || sv.children.Get(c.Spec.ID) != nil {
		return nil
	}
	return sv.prospectsOfChild(&Child{Key: sup.Key{Supervisor: sv.record.Name, Child: c.Spec.ID}, Spec: c.Spec}, nil)
}

// prospectsOfChild predicts the placements for a starting child, or for a sub-supervisor's
// children.
func (sv *supervisor) prospectsOfChild(c *Child, avoid []sup.NodeName) []Prospect {
	return sv.limitedProspects(c, avoid, 0)
}

// limitedProspects is like prospectsOfChild, but returns at most the given number, or all if it is 0.
func (sv *supervisor) limitedProspects(c *Child, avoid []sup.NodeName, most int) []Prospect {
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
		Child: &Child{Key: c.Key, Spec: c.Spec, Order: c.Order, Wants: true, LastNode: c.LastNode,
			RestartCount: c.RestartCount, Toward: c.Toward,
			Suspect: c.Suspect, Avoid: avoid},
		Home: sv.record.Home, Cursor: sv.record.Cursor, Selector: sv.record.selector(), Spread: sv.record.governingSpec().Spread,
	}
	if own := c.Spec.OwnSelector(); own != nil {
		p.Selector = *own
	}
	if c.Due {
		p.Child.Avoid = c.Avoid
	}
	return p
}

// prospectsOfStart predicts the placements for a start, or for an apply that creates its supervisor.
func (s *State) prospectsOfStart(c *Command, most int) []Prospect {
	var rec Supervisor
	switch {
	case c == nil: // its staged parts have expired
		return nil
	case c.StartSupervisor != nil:
		rec.Spec, rec.Home = &c.StartSupervisor.Spec, c.StartSupervisor.Home
	default:
		rec.Spec, rec.Home = &c.ApplyManifest.Spec, c.ApplyManifest.Home
	}
	rec.Name, rec.Spec = rec.Spec.Name, s.expanded(rec.Spec)
	if sv := s.supervisors.Get(rec.Name); sv != nil && sv.record.Status != sup.StatusStopped {
		return nil
	}
	return prospectsOfSupervisor(&rec, most)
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
		if !sv.record.starting() && spec.OwnSelector() == nil && spec.Supervisor == nil {
			spec = new(*spec)
			spec.Selector = &selector
		}
		c := &Child{Key: sup.Key{Supervisor: sv.record.Name, Child: spec.ID}, Spec: spec}
		prospects = append(prospects, sv.limitedProspects(c, nil, limit-len(prospects))...)
	}
	return prospects
}

// prospectsOfExit predicts the restart of a child that has exited.
func (s *State) prospectsOfExit(r *Report, c *Child) []Prospect {
	sv, reason, initFailed := s.supervisors.Get(c.Key.Supervisor), r.Reason, r.Kind == ReportInitFailed
	if sv.record.Spec.Strategy.InOrder() || c.stoppedByApply() {
		return nil
	}
	exiting := *c // the record as Apply will see it
	var avoid []sup.NodeName
	if initFailed {
		reason, avoid = sup.ExitError, s.triedNodes(c)
	}
	if r.Kind == ReportMoved && c.Phase != Stopping {
		exiting.Phase, exiting.Why = Stopping, WhyMove
	}
	unfitStart := (r.Unfit || s.reportsUndecodable(r)) && initFailed
	switch action := sv.exitActionOf(&exiting, reason, initFailed); {
	case unfitStart && s.hasUntriedNode(sv, c): // the start is tried on another node
	case unfitStart && s.has(feature.UnfitNodes) && c.Phase == Placed && action == exitCrash:
		return nil // the child waits for a node that can start it
	case reason == sup.ExitNodeDown:
		return s.prospectsOfSlots([]*Child{c}, nil)
	case action == exitReplace:
		return sv.prospectOfReplacement(c)
	case action == exitRestart:
		avoid = nil
	case action != exitCrash, r.RolledBack, !s.isPlainCrash(sv, c):
		return nil
	}
	return sv.prospectsOfChild(c, avoid)
}

// isPlainCrash reports whether a crash of c leads to an immediate restart that no special rule delays
// or redirects.
func (s *State) isPlainCrash(sv *supervisor, c *Child) bool {
	switch {
	case c.Spec.Backoff != nil, c.InitRetry != nil, c.Crashes >= relocateAfter:
		return false
	case sv.crashIsUncounted(c), c.Recovering, s.triesSecret(c):
		return false
	case c.announcedCrash(), s.hasDueMessage(c.Key, 0):
		return false
	}
	return s.restartsNow(sv, c)
}

// prospectOfReplacement predicts the placement of an actor that keeps its ID in a rolling update. A
// command takes longer to start than the commit that this would save.
func (sv *supervisor) prospectOfReplacement(c *Child) []Prospect {
	rec := sv.record
	cancelled := rec.Rollout != nil && rec.Rollout.Cancelled
	if !sv.rollsOutManifest() || c.Swap == nil || cancelled {
		return nil
	}
	next := *c
	switch i, listed := sv.nextPositions[c.Key.Child]; {
	case rec.hasTemplate():
		next.Spec = sv.fromNextTemplate(c)
	// The cached position must belong to this manifest, and the child must keep its ID.
	case listed && sv.indexedNext == rec.Op.Next && cmp.Or(c.Swap.Heir, c.Key.Child) == c.Key.Child:
		next.Spec = &rec.Op.Next.Children[i]
	default:
		return nil
	}
	if next.Spec.Behavior == sup.ExecBehavior || next.IsSupervisor() {
		return nil
	}
	return sv.prospectsOfChild(&next, nil)
}

func (s *State) prospectsOfLoss(n sup.NodeName, session sup.Session, crash *sup.Crash, most int) []Prospect {
	m := s.member(n)
	if !m.isLiveIn(session) || m.slots.len() == 0 {
		return nil // the command ends no session, or frees no slot
	}
	if m.lost.len() > 0 {
		return nil // the slots of earlier sessions are freed first
	}
	return s.prospectsOfSlots(s.nextLost(&m.slots, entryBudget(most)), crash)
}

// prospectsOfSlots predicts the placements for lost slots. Where a suspect may go is known only
// once the loss is applied (S46).
func (s *State) prospectsOfSlots(slots []*Child, crash *sup.Crash) []Prospect {
	prospects := make([]Prospect, 0, len(slots))
	for _, c := range slots {
		sv := s.supervisors.Get(c.Key.Supervisor)
		if sv.record.Spec.Strategy.InOrder() || s.blames(crash, c) || s.staysSuspect(c) {
			continue
		}
		var avoid []sup.NodeName
		if c.Phase != Stopping {
			avoid = []sup.NodeName{c.Node}
		}
		if action := sv.exitActionOf(c, sup.ExitNodeDown, otherExit); action == exitRestart || action == exitCrash {
			prospects = append(prospects, sv.prospectsOfChild(c, avoid)...)
		}
	}
	return prospects
}

// prospectsOfContinuation predicts the placements for a CarryOn.
func (s *State) prospectsOfContinuation(most int) (prospects []Prospect) {
	left := entryBudget(most)
	for _, m := range s.members {
		if m.lost.len() > 0 && left > 0 {
			slots := s.nextLost(&m.lost, left)
			left -= len(slots)
			prospects = append(prospects, s.prospectsOfSlots(slots, m.node.Losses[0].Crash)...)
		}
	}
	for _, sv := range s.growing {
		if left <= 0 {
			break
		}
		if s.hasChildrenToAdd(sv) && !sv.record.Spec.Strategy.InOrder() { // otherwise they start in order
			initial := sv.prospectsOfInitial(sv.record.Op.Rest, left)
			left -= len(initial)
			prospects = append(prospects, initial...)
		}
	}
	return prospects
}

// withoutKept removes the commands with on_disconnect: keep from the prospects of a lost session, if kept
// says that they go on holding their slots.
func (s *State) withoutKept(prospects []Prospect, kept bool) []Prospect {
	if !kept {
		return prospects
	}
	return slices.DeleteFunc(prospects, func(p Prospect) bool {
		c := s.Child(p.Child.Key)
		return c != nil && c.SurvivesDisconnect()
	})
}

func (s *State) prospectsOfActivate(req *Activate) []Prospect {
	sv, p := s.onDemandSupervisor(req.Key.Supervisor)
	if p != nil {
		return nil
	}
	switch c := sv.children.Get(req.Key.Child); {
	case c == nil && req.Create && sv.record.hasTemplate():
		spec := sv.record.governingSpec().ChildTemplate.Make(req.Key.Child, req.Args)
		return sv.prospectsOfChild(&Child{Key: req.Key, Spec: &spec}, nil)
	case c != nil && c.passive():
		next := Child{Key: c.Key, Spec: sv.currentSpec(c), Order: c.Order, LastNode: c.LastNode, RestartCount: c.RestartCount}
		return sv.prospectsOfChild(&next, nil)
	}
	return nil
}

func (s *State) prospectsOfAbandon(a *Abandon) []Prospect {
	if c := s.Child(a.Key); c != nil && c.Inc == a.Inc && c.Disconnected() {
		return s.prospectsOfSlots([]*Child{c}, nil)
	}
	return nil
}
