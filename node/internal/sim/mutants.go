package sim

import (
	"cmp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// mutation disables protocol rules through state machine hooks, by rewriting entries, or by
// changing the simulated environment. Names can be joined with "+" to remove redundant safeguards
// together.
type mutation struct{ names []string }

func newMutation(names string) mutation {
	if names == "" {
		return mutation{}
	}
	return mutation{strings.Split(names, "+")}
}

// is reports whether a rule is disabled.
func (m *mutation) is(name string) bool { return slices.Contains(m.names, name) }

// agent is the agent machine's mutant, if there is one.
func (m *mutation) agent() string { return m.among(AgentMutants) }

// leader is the leader machine's mutant, if there is one.
func (m *mutation) leader() string { return cmp.Or(m.among(LeaderMutants), m.among(RenewalMutants)) }

func (m *mutation) among(known []string) string {
	for _, n := range m.names {
		if slices.Contains(known, n) {
			return n
		}
	}
	return ""
}

// The mutants of the machines that have hooks for them.
var (
	AgentMutants = []string{"no_self_fence", "lease_from_answer", "spawn_without_session_check", "spawn_without_incarnation_check",
		"stop_does_not_raise_mark", "register_before_stopped", "fence_not_first_on_resume", "register_any_nonce", "register_with_session",
		"lapse_clears_marks", "lapse_clears_reports",
		"extension_of_any_step", "extension_not_retracted", "handover_loses_marks", "handover_loses_reports",
		"recovery_without_floor", "recovery_extends_lease"}
	LeaderMutants = []string{"answer_before_commit", "no_wait", "grant_before_commit", "wait_one_short", "no_l3", "no_l4",
		"grant_any_session", "proof_after_restore", "smaller_wait", "read_without_index", "spawns_not_resent", "leftovers_forgotten",
		"orphan_waits_for_running", "schedule_ignores_local_time", "schedule_never_expires", "stop_before_turn", "move_without_turn",
		"unresponsive_ignored", "extend_before_commit", "extension_ignored", "agents_not_extended", "starts_not_paced", "late_node_is_starved",
		"alarms_not_inherited", "messages_not_inherited", "wake_slot_never_freed", "copy_takes_stream", "wait_from_earlier_renewal"}
)

// entry rewrites an entry to simulate a mutated FSM. It depends only on the state and the entry, so
// all replicas agree.
func (m *mutation) entry(s *fsm.State, e fsm.Entry) fsm.Entry {
	for _, name := range m.names {
		switch name {
		case "repeated_send_applied":
			e = forgetRepeats(s, e)
		case "exit_applied_twice":
			e = twice(s, e)
		case "terminate_without_tombstone":
			e = freeOnStop(s, e, func(c fsm.Command) *sup.Key {
				if c.TerminateChild == nil {
					return nil
				}
				return &c.TerminateChild.Key
			})
		case "slot_guard_off":
			e = freeOnStop(s, e, func(c fsm.Command) *sup.Key {
				if c.RestartChild == nil {
					return nil
				}
				return &c.RestartChild.Key
			})
		case "cursor_follows_clock", "restore_catches_up", "failed_start_is_free":
			e = mutateSchedules(name, s, e)
		case "window_lost":
			e = atEstablish(e, func() []fsm.Command { return emptied(s) })
		case "group_forgotten":
			e = atEstablish(e, func() []fsm.Command { return forgotten(s) })
		case "start_before_init":
			e = fakeReports(s, e, fsm.Placed, fsm.Report{Kind: fsm.ReportRunning})
		case "bounds_ignored":
			e = unbound(e)
		case "members_expanded_once":
			expandOnce(s, e)
		case "choice_ignored":
			e = ignoreSelector(s, e)
		case "stops_not_awaited":
			e = fakeReports(s, e, fsm.Stopping, fsm.Report{Kind: fsm.ReportEnded, Reason: sup.ExitShutdown})
		default:
			if slices.Contains(RolloutMutants, name) {
				mutateRollouts(name, e)
			}
			if slices.Contains(KeepMutants, name) {
				e = mutateKeep(name, s, e)
			}
			for i, c := range e.Commands {
				e.Commands[i] = ignorePreconditions(name, s, c)
			}
		}
	}
	return e
}

// ignorePreconditions rewrites a command's preconditions to match the current state.
func ignorePreconditions(name string, s *fsm.State, c fsm.Command) fsm.Command {
	switch {
	case name == "node_down_any_session" && c.NodeDown != nil:
		if n := s.Node(c.NodeDown.Node); n != nil {
			c.NodeDown.Session = n.Session
		}
	case name == "register_any_replaced" && c.Register != nil:
		if n := s.Node(c.Register.Node); n != nil {
			c.Register.Replaces = n.Session
		}
	case name == "instance_not_recorded" && c.Register != nil:
		c.Register.Instance = 0
	case name == "suspects_trusted" && c.NodeDown != nil:
		down := *c.NodeDown
		down.Crash = nil
		c.NodeDown = &down
	case name == "restart_steps_replayed" && c.RestartStep != nil:
		replayRestartSteps(s, c.RestartStep)
	case name == "report_any_incarnation" && c.Report != nil:
		if slot := s.Child(c.Report.Key); slot != nil {
			c.Report.Inc = slot.Inc
		}
	}
	return c
}

// twice applies an exit once more when the child has run again since.
func twice(s *fsm.State, e fsm.Entry) fsm.Entry {
	for _, c := range slices.Clone(e.Commands) {
		if c.Report == nil || !c.Report.Kind.Final() {
			continue
		}
		slot := s.Child(c.Report.Key)
		if slot == nil || slot.Inc == c.Report.Inc || slot.Phase != fsm.Running {
			continue
		}
		r := *c.Report
		r.Inc = slot.Inc
		e.Commands = append(e.Commands, fsm.Command{Report: &r})
	}
	return e
}

// freeOnStop frees a slot as soon as it is asked to stop, without waiting for its agent.
func freeOnStop(s *fsm.State, e fsm.Entry, stops func(fsm.Command) *sup.Key) fsm.Entry {
	out := e.Commands[:0:0]
	for _, c := range e.Commands {
		out = append(out, c)
		if k := stops(c); k != nil {
			if slot := s.Child(*k); slot != nil && (slot.Phase == fsm.Running || slot.Phase == fsm.Placed) {
				out = append(out, fsm.Command{Report: &fsm.Report{Key: *k, Inc: slot.Inc, Kind: fsm.ReportEnded, Reason: sup.ExitShutdown}})
			}
		}
	}
	e.Commands = out
	return e
}

// atEstablish adds commands to a new leader's first entry.
func atEstablish(e fsm.Entry, more func() []fsm.Command) fsm.Entry {
	for _, c := range e.Commands {
		if c.Establish != nil {
			e.Commands = append(slices.Clone(e.Commands), more()...)
			return e
		}
	}
	return e
}

// children returns a supervisor's children in start order.
func children(s *fsm.State, of sup.Name) (all []*fsm.Child) {
	infos, _ := s.Children(of, "", 1000, nil)
	for _, i := range infos {
		all = append(all, s.Child(sup.Key{Supervisor: of, Child: i.ID}))
	}
	return all
}

// emptied clears all restart windows, as if they were not replicated, by setting the intensity to
// zero and back.
func emptied(s *fsm.State) (do []fsm.Command) {
	for h := range s.Supervisors() {
		if h.Status != sup.StatusRunning || h.Op != nil || len(h.Queue) > 0 || len(h.Stamps) == 0 {
			continue
		}
		spec := *h.Spec
		if spec.Strategy != sup.SimpleOneForOne {
			for _, c := range children(s, h.Name) {
				spec.Children = append(spec.Children, *c.LatestSpec())
			}
		}
		none := spec
		none.Intensity = &sup.Intensity{Within: spec.Intensity.Within}
		do = append(do, fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: none}}, fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec}})
	}
	return do
}

// forgotten drops the children that wait for their turn in a group.
func forgotten(s *fsm.State) (do []fsm.Command) {
	for h := range s.Supervisors() {
		for _, c := range children(s, h.Name) {
			if c.Due && h.Op != nil && h.Op.Kind == fsm.OpGroup {
				do = append(do, fsm.Command{TerminateChild: &fsm.TerminateChild{Key: c.Key}})
			}
		}
	}
	return do
}

// fakeReports fabricates a report for every slot in a phase, in ordered supervisors.
func fakeReports(s *fsm.State, e fsm.Entry, p fsm.Phase, r fsm.Report) fsm.Entry {
	e.Commands = slices.Clone(e.Commands)
	for h := range s.Supervisors() {
		if !h.Spec.Strategy.InOrder() {
			continue
		}
		for _, c := range children(s, h.Name) {
			if c.Phase == p {
				r := r
				r.Key, r.Inc = c.Key, c.Inc
				e.Commands = append(e.Commands, fsm.Command{Report: &r})
			}
		}
	}
	return e
}

// unbound removes max_per_node from every dynamically started child.
func unbound(e fsm.Entry) fsm.Entry {
	e.Commands = slices.Clone(e.Commands)
	for i, c := range e.Commands {
		if c.StartChild != nil && c.StartChild.Spec != nil {
			start, spec := *c.StartChild, *c.StartChild.Spec
			spec.MaxPerNode = 0
			start.Spec = &spec
			e.Commands[i].StartChild = &start
		}
	}
	return e
}

// ignoreSelector overrides a custom selector's choice if another node is available.
func ignoreSelector(s *fsm.State, e fsm.Entry) fsm.Entry {
	e.Placements = slices.Clone(e.Placements)
	for i, p := range e.Placements {
		c := s.Child(p.Key)
		if c == nil || s.Selector(c).Kind != sup.SelectCustom {
			continue
		}
		for n := range s.Nodes() {
			if n.Name != p.Node && s.Ineligible(c, n) == "" {
				e.Placements[i].Node, e.Placements[i].Session = n.Name, n.Session
			}
		}
	}
	return e
}

// levelsAtOnce makes a supervisor's stop also stop the children of sibling subtrees immediately.
func levelsAtOnce(s *fsm.State, stops []lease.Stop) []lease.Stop {
	for _, stop := range stops {
		h, asked := s.Supervisor(stop.Key.Supervisor), s.Child(stop.Key)
		if h == nil || h.Status != sup.StatusStopping || asked == nil {
			continue
		}
		for _, tree := range children(s, h.Name) {
			if !tree.IsSupervisor() {
				continue
			}
			for _, c := range children(s, h.Name.Sub(tree.Key.Child)) {
				if c.Phase == fsm.Running && c.Node == asked.Node {
					stops = append(stops, lease.Stop{Session: c.Session, Key: c.Key, Inc: c.Inc, Timeout: int64(c.ShutdownTimeout())})
				}
			}
		}
	}
	return stops
}

// allAtOnce makes a supervisor's stop signal all its children on a node concurrently.
func allAtOnce(s *fsm.State, stops []lease.Stop) []lease.Stop {
	for _, stop := range stops {
		h, asked := s.Supervisor(stop.Key.Supervisor), s.Child(stop.Key)
		if h == nil || h.Status != sup.StatusStopping || asked == nil {
			continue
		}
		for _, c := range children(s, h.Name) {
			if c.Phase == fsm.Running && c.Node == asked.Node {
				stops = append(stops, lease.Stop{Session: c.Session, Key: c.Key, Inc: c.Inc, Timeout: int64(c.ShutdownTimeout())})
			}
		}
	}
	return stops
}
