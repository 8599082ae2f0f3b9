package supervisor

// OnDisconnect determines what happens to a command when its node loses its lease.
// See docs/operating/outages.md.
type OnDisconnect string

// The values of OnDisconnect. The default is DisconnectStop.
const (
	DisconnectStop OnDisconnect = "stop" // the child is killed and restarted on another node
	DisconnectKeep OnDisconnect = "keep" // the command keeps running and stays assigned to its node
)

// maxReplaceAfter keeps deadlines in cluster time far from overflow.
const maxReplaceAfter = Duration(30 * 24 * 3600e9)

// Orphan is a command that was given up after its replace_after and may still be running on its node.
type Orphan struct {
	Supervisor  Name    `json:"supervisor"`
	Child       ChildID `json:"child"`
	Incarnation uint64  `json:"incarnation" doc:"Fencing token of the abandoned copy."`
}

// SurvivesDisconnect reports whether the child keeps running without a lease.
func (c *ChildSpec) SurvivesDisconnect() bool { return c.OnDisconnect == DisconnectKeep }

// KeepConflict returns the reason why supervisor s cannot have children with on_disconnect: keep, or
// "" if it can. depth is the supervisor's level in its tree. In each rejected case, a fenced relative
// would either stop the child or wait for it indefinitely.
func (s Spec) KeepConflict(depth int) string {
	switch {
	case depth > 1:
		return "keep is not supported in a sub-supervisor; move the child to a top-level supervisor"
	case s.Strategy.InOrder():
		return "keep is not supported with strategy " + string(s.Strategy) + "; use one_for_one or simple_one_for_one"
	case s.AutoShutdown.Stops(false):
		return "keep cannot be combined with auto_shutdown; move the child to another supervisor"
	}
	return ""
}

// disconnect validates a child's on_disconnect and replace_after.
func (v *validator) disconnect(at string, c ChildSpec) {
	switch c.OnDisconnect {
	case "", DisconnectStop:
	case DisconnectKeep:
		if c.Behavior != ExecBehavior {
			v.add(at+"on_disconnect", "keep is supported only for commands (behavior: exec)")
		}
	default:
		v.add(at+"on_disconnect", "unknown value %q; use stop or keep", c.OnDisconnect)
		return
	}
	switch d := c.ReplaceAfter; {
	case d == nil:
	case !c.SurvivesDisconnect():
		v.add(at+"replace_after", "requires on_disconnect: keep")
	case c.Restart == Temporary:
		v.add(at+"replace_after", "a temporary child is never replaced; remove replace_after")
	case *d <= 0 || *d > maxReplaceAfter:
		v.add(at+"replace_after", `invalid value %s; use a positive duration of at most %s, such as "30s", `+
			"or omit it to never replace the child", *d, maxReplaceAfter)
	}
}

// keepAllowed checks that supervisor s permits the on_disconnect of its child c.
func (v *validator) keepAllowed(at string, s Spec, c ChildSpec) {
	if why := s.KeepConflict(v.depth); why != "" && c.SurvivesDisconnect() {
		v.add(at+"on_disconnect", "%s", why)
	}
}
