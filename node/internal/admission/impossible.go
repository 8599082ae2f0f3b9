package admission

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/phrase"
	sup "github.com/supnode/supnode/supervisor"
)

// checkSingleRuns refuses a new schedule.at that has passed, because it would never run. A config file is
// exempt, since it also starts clusters that are created long after it was written.
func (r *candidate) checkSingleRuns(context.Context) *sup.Problem {
	if !r.isWritten() || r.Once || r.mode == Drift {
		return nil
	}
	for k, c := range r.Spec.Workers(r.Spec.Name, sup.DeclaredWorkers) {
		if c.Schedule == nil || c.Schedule.At == "" || len(c.Schedule.Next(time.Now(), 1)) > 0 {
			continue
		}
		if was := r.deployed()[k].spec; was == nil || was.Schedule == nil || was.Schedule.At != c.Schedule.At {
			return refuse(k, fmt.Sprintf("schedule.at of %s is %s, which has passed, so it would never run; choose a later time, or remove the child",
				k, c.Schedule.At))
		}
	}
	return nil
}

// checkLimits refuses a new command with limits that none of its nodes can enforce. Unlike a missing file, that
// does not change while the command waits. The starts of an update include this check.
func (r *candidate) checkLimits(ctx context.Context) *sup.Problem {
	if !r.isWritten() || r.Once || r.stops() {
		return nil
	}
	hasLimits := func(c *sup.ChildSpec) bool {
		command, _ := sup.ParseExecArgs(c.SpawnArgs())
		return c.Behavior == sup.ExecBehavior && command.Limits != nil
	}
	if !slices.ContainsFunc(declarations(r.Spec), func(d declaration) bool { return hasLimits(d.spec) }) {
		return nil
	}
	limited := slices.DeleteFunc(slices.Clone(r.intendedStarts()), func(st fsm.Start) bool { return len(st.Nodes) == 0 || !hasLimits(st.Spec) })
	p := r.Nodes.Check(ctx, limited).Problem
	if p != nil && slices.ContainsFunc(p.Reasons, func(why sup.NodeReason) bool { return strings.HasPrefix(why.Reason, phrase.NoLimits) }) {
		return p
	}
	return nil
}
