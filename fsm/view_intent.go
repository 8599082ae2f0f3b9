package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// IntentKind says how a request would start children.
type IntentKind uint8

// The values of IntentKind. The zero value means that the request starts nothing.
const (
	IntentCreate  IntentKind = iota + 1 // it creates or resumes a supervisor
	IntentUpdate                        // it applies a manifest to a live supervisor
	IntentAdd                           // it adds a child
	IntentRestart                       // it starts existing children again
)

// Intent describes what a request would start, so that the leader can check it before proposing the
// request. Apply never reads it.
type Intent struct {
	Kind IntentKind
	// Spec is the manifest. For IntentAdd and IntentRestart, it has only the children concerned.
	Spec *sup.Spec
	// Once marks a manifest from a config file, whose nodes may not have joined yet.
	Once bool
	// Made marks a child that is made from its supervisor's template.
	Made bool

	stopped []*Child // the running children that an IntentRestart stops
}

// Intent returns what a request would start. A retry starts nothing, because it gets the recorded
// outcome.
func (s *State) Intent(c *Command) Intent {
	kind, payload := c.kind()
	if _, _, retry := s.Outcome(c.Request.key()); retry || kind.intent == nil {
		return Intent{}
	}
	return kind.intent(s, payload)
}

func (s *State) intentOfManifest(spec *sup.Spec) Intent {
	if rec := s.Supervisor(spec.Name); rec != nil && rec.Status != sup.StatusStopped {
		return Intent{Kind: IntentUpdate, Spec: spec}
	}
	return Intent{Kind: IntentCreate, Spec: spec}
}

func (s *State) intentOfStart(c *StartSupervisor) Intent {
	in := s.intentOfManifest(&c.Spec)
	if in.Kind != IntentCreate || s.createdOnce(c) {
		return Intent{}
	}
	in.Once = c.Once
	return in
}

func (s *State) intentOfApply(c *ApplyManifest) Intent { return s.intentOfManifest(&c.Spec) }

func (s *State) intentOfRollback(c *Rollback) Intent {
	if apply, p := s.ResolveRollback(c); p == nil {
		return s.intentOfApply(apply)
	}
	return Intent{}
}

func (s *State) intentOfResume(c *ResumeSupervisor) Intent {
	if t := s.trees.Get(c.Name); t != nil && t.Stopped != nil && s.checkStopped("resume", c.Name) == nil {
		return Intent{Kind: IntentCreate, Spec: new(t.retainedSpec())}
	}
	return Intent{}
}

func (s *State) intentOfStartChild(c *StartChild) Intent {
	rec := s.Supervisor(c.Supervisor)
	switch {
	case c.Spec != nil:
		return s.intentToAdd(c.Supervisor, *c.Spec, false)
	case rec != nil && rec.simple():
		return s.intentToAdd(c.Supervisor, rec.next(c.Args), true)
	}
	return Intent{}
}

func (s *State) intentToAdd(n sup.Name, child sup.ChildSpec, made bool) Intent {
	spec := &sup.Spec{Name: n, Children: []sup.ChildSpec{child}}
	if rec := s.Supervisor(n); rec != nil {
		spec.Selector = rec.Spec.Selector
	}
	return Intent{Kind: IntentAdd, Spec: spec, Made: made}
}

func (s *State) intentOfActivate(c *Activate) Intent {
	switch rec, child := s.Supervisor(c.Key.Supervisor), s.Child(c.Key); {
	case child == nil && c.Create && rec != nil && rec.simple():
		return s.intentToAdd(rec.Name, rec.placing().ChildTemplate.Make(c.Key.Child, c.Args), true)
	case child != nil && child.passive():
		return intentToRun(rec.Name, s.supervisors.Get(rec.Name).currentSpec(child))
	}
	return Intent{}
}

func (s *State) intentOfSchedule(c *ControlSchedule) Intent {
	if child := s.Child(c.Key); child != nil && child.Schedule != nil && c.Action == sup.ScheduleRun {
		return intentToRun(c.Key.Supervisor, child.LatestSpec())
	}
	return Intent{}
}

// intentToRun describes the start of an existing child that is not running.
func intentToRun(n sup.Name, child *sup.ChildSpec) Intent {
	return Intent{Kind: IntentRestart, Spec: &sup.Spec{Name: n, Children: []sup.ChildSpec{*child}}}
}

func (s *State) intentOfRestartChild(c *RestartChild) Intent {
	child := s.Child(c.Key)
	if child == nil || child.Schedule != nil {
		return Intent{}
	}
	in := Intent{Kind: IntentRestart, Spec: &sup.Spec{Name: c.Key.Supervisor}}
	in.restart(child)
	return in
}

func (s *State) intentOfRollingRestart(c *RollingRestart) Intent {
	sv, p := s.liveSupervisor(c.Supervisor)
	if p != nil {
		return Intent{}
	}
	in := Intent{Kind: IntentRestart, Spec: &sup.Spec{Name: c.Supervisor}}
	s.addRolling(&in, sv, c.Set, c.Secret)
	return in
}

// addRolling adds the children that beginRestart would select, at any depth.
func (s *State) addRolling(in *Intent, sv *supervisor, set sup.ChildID, secret string) {
	for c := range sv.children.All() {
		switch {
		case set != "" && set != c.Spec.ReplicaOf || !s.restartable(c) || !s.usesSecret(c, secret):
		case s.canRollInside(c):
			s.addRolling(in, s.subtree(c), "", secret)
		default:
			in.restart(c)
		}
	}
}

func (in *Intent) restart(c *Child) {
	in.Spec.Children = append(in.Spec.Children, *c.Spec)
	if c.Phase == Running && !c.Disconnected() {
		in.stopped = append(in.stopped, c)
	}
}

// IntendedStarts returns up to limit of the workers that a request would start, as Starts does. For
// a restart, they are only the commands that it would stop first.
func (s *State) IntendedStarts(in Intent, limit int) []Start {
	switch in.Kind {
	case IntentCreate, IntentUpdate:
		changes, _ := s.Changes(in.Spec) // Apply reports the problem
		return s.Starts(in.Spec, changes, limit)
	case IntentAdd:
		rec, id := s.Supervisor(in.Spec.Name), in.Spec.Children[0].ID
		if rec != nil && rec.Status == sup.StatusRunning && s.Child(sup.Key{Supervisor: rec.Name, Child: id}) == nil {
			return s.Starts(in.Spec, in.Spec.Creation(), limit)
		}
	case IntentRestart:
		return s.restartStarts(in.stopped, limit)
	}
	return nil
}

func (s *State) restartStarts(stopped []*Child, limit int) (starts []Start) {
	seen := map[string]bool{}
	for _, c := range stopped {
		switch sv := s.supervisors.Get(c.Key.Supervisor); {
		case sv == nil || len(starts) >= limit:
		case c.IsSupervisor(): // it starts again from its manifest
			m := subManifest(c.Key.Supervisor, sv.record.placing(), c.Spec)
			starts = append(starts, s.Starts(m, m.Creation(), limit-len(starts))...)
		case c.Spec.Behavior == sup.ExecBehavior:
			spec := *c.Spec
			spec.MaxPerNode = 0 // the child frees its own place
			same := s.sameStart(c.Key, &spec)
			if seen[same] {
				continue
			}
			seen[same], spec.Args = true, spec.SpawnArgs()
			st := s.start(c.Key, spec)
			if home := s.Node(c.Node); len(st.Nodes) == 0 && home != nil { // Apply decides whether it may restart in place
				st.Nodes = []*Node{home}
				st.Why = slices.DeleteFunc(st.Why, func(r sup.NodeReason) bool { return r.Node == c.Node })
			}
			if len(st.Nodes) > 0 {
				starts = append(starts, st)
			}
		}
	}
	return starts
}
