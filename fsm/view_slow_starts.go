package fsm

import (
	"fmt"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// maxSlowStarts bounds Info.SlowStarts.
const maxSlowStarts = 16

// SlowStarts returns the starts in a supervisor's tree that their nodes have reported as slow.
func (s *State) SlowStarts(n sup.Name) []sup.SlowStart {
	return s.appendSlowStarts(nil, s.supervisors.Get(n))
}

func (s *State) appendSlowStarts(list []sup.SlowStart, sv *supervisor) []sup.SlowStart {
	if sv == nil || sv.busy()+sv.subs == 0 {
		return list
	}
	for c := range sv.children.All() {
		switch p := c.startProgress(); {
		case len(list) == maxSlowStarts:
			return list
		case c.IsSupervisor():
			list = s.appendSlowStarts(list, s.subtree(c))
		case p != nil:
			limits := s.StartLimits(c)
			list = append(list, sup.SlowStart{
				Supervisor: c.Key.Supervisor, Child: c.Key.Child, Incarnation: c.Inc.Token(),
				Reason: c.StartCondition(), LastProbe: p.LastProbe, Elapsed: p.Elapsed, Left: p.Left.Round(time.Second),
				Overdue: p.Port != 0 && limits.Patience > 0 && p.Elapsed >= limits.Patience,
			})
		}
	}
	return list
}

// startProgress returns the last report about the start in progress, or nil.
func (c *Child) startProgress() *StartProgress {
	if c.Phase != Placed || c.Readiness == nil || c.Disconnected() {
		return nil
	}
	return c.Readiness.Start
}

// StartCondition says what the start of a command waits for once its program runs, or returns "".
func (c *Child) StartCondition() string {
	if c.Spec.Behavior != sup.ExecBehavior {
		return ""
	}
	command, _ := sup.ParseExecArgs(c.Spec.Args) // an invalid command does not start
	switch ready, p := command.Ready, c.startProgress(); {
	case p != nil && p.Port != 0:
		return fmt.Sprintf("waiting for it to listen on port %d", p.Port)
	case ready == nil:
		return ""
	case ready.Exit:
		return "waiting for it to finish"
	case ready.Notify:
		return "waiting for it to send READY=1"
	case ready.After > 0:
		return fmt.Sprintf("waiting until it has run for %s", ready.After)
	}
	return "waiting for its readiness probe to pass"
}
