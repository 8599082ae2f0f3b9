package request

import (
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// CheckTemplate validates the command that a request would make from a supervisor's template. It runs
// on the leader, because the rules for commands change between releases and Apply must not. A retry is
// left alone, because its key already has an outcome.
func CheckTemplate(cmd fsm.Command, view func(func(*fsm.State))) *sup.Problem {
	var args [][]byte
	switch {
	case cmd.StartChild != nil && cmd.StartChild.Spec == nil:
		args = cmd.StartChild.Args
	case cmd.Activate != nil && cmd.Activate.Create:
		args = cmd.Activate.Args
	default:
		return nil
	}
	var template *sup.ChildSpec
	view(func(s *fsm.State) {
		k := cmd.Concerns()
		_, _, retry := s.Outcome(cmd.Request.Key)
		// An apply may replace the template before the request takes effect.
		if rec := s.Supervisor(k.Supervisor); rec != nil && rec.Status == sup.StatusRunning &&
			rec.Op == nil && !retry && s.Child(k) == nil {
			template = rec.Spec.ChildTemplate
		}
	})
	if template == nil || template.Behavior != sup.ExecBehavior {
		return nil
	}
	return sup.InvalidSpec(template.ValidateMade(args))
}
