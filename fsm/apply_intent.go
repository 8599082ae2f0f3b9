package fsm

import (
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

// WithReturningChildren returns the manifest of an IntentCreate together with the dynamic children that
// the command brings back, or nil if there are none. It refuses a manifest that conflicts with them.
func (s *State) WithReturningChildren(c *Command, manifest *sup.Spec) (*sup.Spec, *sup.Problem) {
	switch {
	case c.StartSupervisor != nil:
		return s.withReturning(c.StartSupervisor.mode(), manifest)
	case c.ApplyManifest != nil, c.Rollback != nil:
		return s.withReturning(startApply, manifest)
	}
	return nil, nil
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
	if apply, p := s.resolveRollback(c); p == nil {
		return s.intentOfApply(apply)
	}
	return Intent{}
}

func (s *State) intentOfResume(c *ResumeSupervisor) Intent {
	if t := s.trees.Get(c.Name); t != nil && t.Stopped != nil && s.checkStopped("resume", c.Name) == nil {
		return Intent{Kind: IntentCreate, Spec: t.withNestedSubtrees(c.Name, new(t.retainedSpec()))}
	}
	return Intent{}
}

func (s *State) intentOfStartChild(c *StartChild) Intent {
	rec := s.Supervisor(c.Supervisor)
	switch {
	case s.repeatedChild(c) != nil: // the child has returned with its supervisor, so nothing new starts
	case c.Spec != nil:
		return s.intentToAdd(c.Supervisor, *c.Spec, specifiedInRequest)
	case rec != nil && rec.hasTemplate():
		return s.intentToAdd(c.Supervisor, rec.nextTemplateChild(c.Args), madeFromTemplate)
	}
	return Intent{}
}

// The origins of an added child's spec. They are the values of Intent.Made.
const (
	madeFromTemplate   = true
	specifiedInRequest = false
)

func (s *State) intentToAdd(n sup.Name, child sup.ChildSpec, made bool) Intent {
	spec := &sup.Spec{Name: n, Children: []sup.ChildSpec{child}}
	if rec := s.Supervisor(n); rec != nil {
		spec.Selector = rec.Spec.Selector
	}
	return Intent{Kind: IntentAdd, Spec: spec, Made: made}
}

func (s *State) intentOfActivate(c *Activate) Intent {
	switch rec, child := s.Supervisor(c.Key.Supervisor), s.Child(c.Key); {
	case child == nil && c.Create && rec != nil && rec.hasTemplate():
		return s.intentToAdd(rec.Name, rec.governingSpec().ChildTemplate.Make(c.Key.Child, c.Args), madeFromTemplate)
	case child != nil && child.passive():
		next := Child{Key: child.Key, Spec: s.supervisors.Get(rec.Name).currentSpec(child)}
		return intentToRun(rec.Name, next.ownSpec())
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
	return intentToRestart(c.Key.Supervisor, []*Child{child})
}

func (s *State) intentOfRollingRestart(c *RollingRestart) Intent {
	sv, p := s.liveSupervisor(c.Supervisor)
	if p != nil {
		return Intent{}
	}
	return intentToRestart(c.Supervisor, s.restartTargets(sv, c.Set, c.Secret))
}

// restartTargets returns the children that beginRestart would select, at any depth. An empty set or secret
// does not restrict the selection.
func (s *State) restartTargets(sv *supervisor, set sup.ChildID, secret string) (targets []*Child) {
	for c := range sv.children.All() {
		switch {
		case set != "" && set != c.Spec.ReplicaOf || !s.restartable(c) || !s.usesSecret(c, secret):
		case s.canRollInside(c):
			targets = append(targets, s.restartTargets(s.subtree(c), "", secret)...)
		default:
			targets = append(targets, c)
		}
	}
	return targets
}

func intentToRestart(n sup.Name, children []*Child) Intent {
	specs := make([]sup.ChildSpec, 0, len(children))
	var stopped []*Child
	for _, c := range children {
		specs = append(specs, *c.ownSpec())
		if c.Phase == Running && !c.Disconnected() {
			stopped = append(stopped, c)
		}
	}
	return Intent{Kind: IntentRestart, Spec: &sup.Spec{Name: n, Children: specs}, stopped: stopped}
}
