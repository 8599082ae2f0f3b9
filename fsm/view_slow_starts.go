package fsm

import (
	"fmt"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// maxSlowStarts bounds Info.SlowStarts.
const maxSlowStarts = 16

// maxBusyWorkers bounds Info.Starting and Info.Stopping.
const maxBusyWorkers = 4

// SlowStarts returns the starts in a supervisor's tree that their nodes have reported as slow.
func (s *State) SlowStarts(n sup.Name) (list []sup.SlowStart) {
	for c := range s.busyWorkers(s.supervisors.Get(n)) {
		if len(list) == maxSlowStarts {
			break
		}
		if p := c.startProgress(); p != nil {
			list = append(list, sup.SlowStart{
				Supervisor: c.Key.Supervisor, Child: c.Key.Child, Incarnation: c.Inc.Token(),
				Reason: c.StartCondition(), LastProbe: p.LastProbe, Elapsed: p.Elapsed, Left: p.Left.Round(time.Second),
				Overdue: s.isOverdue(c), Remedy: s.startRemedy(c),
			})
		}
	}
	return list
}

// addProgress adds to info what requests to a supervisor may be waiting for.
func (s *State) addProgress(info *sup.Info, sv *supervisor) {
	info.SlowStarts, info.Queued = s.SlowStarts(info.Name), len(sv.record.Queue)
	for c := range s.busyWorkers(sv) {
		list := &info.Starting
		if c.Phase == Stopping {
			list = &info.Stopping
		}
		if len(*list) < maxBusyWorkers {
			*list = append(*list, c.Key.Supervisor.Sub(c.Key.Child))
		}
	}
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
