package rollout

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/supnode/supnode/supervisor"
)

// A group holds the trials of the watched children of one supervisor. It does no I/O.
type group struct {
	sup       supervisor.Name
	selects   func(supervisor.ChildID) bool
	deploy    *Deploy // that has selected the children, or nil
	isSubtree bool    // the supervisor is itself a watched child

	trials    map[supervisor.ChildID]*trial
	replaced  map[supervisor.ChildID]bool // by a later request
	announced bool                        // the user was told of the wait
	ended     bool                        // it needs no more looks

	// These describe the last look.
	lastLook          time.Time
	info              supervisor.Info
	failed, undecided []supervisor.ChildInfo
}

// observe takes the result of readChildren, and returns the sub-supervisors whose children must be watched too.
func (g *group) observe(
	s supervisor.Info, children []supervisor.ChildInfo, now time.Time, watch time.Duration,
) (subtrees []supervisor.Name) {
	g.lastLook, g.undecided = now, nil
	// The trial of a subtree judges its stop. The children of a template come from the app, not from the request.
	if g.isSubtree && (hasGivenUp(s) || s.Strategy == supervisor.SimpleOneForOne) {
		return nil
	}
	g.info = s
	if hasGivenUp(s) {
		g.failed, g.ended = children, true
		return nil
	}
	for _, ch := range children {
		if g.deploy != nil && g.deploy.isReplacedLater(s, ch) {
			g.replaced[ch.ID] = true
		}
		if !g.selects(ch.ID) || g.replaced[ch.ID] || ch.Schedule != nil || ch.OneOff {
			continue
		}
		if g.isNewSubtree(ch) {
			subtrees = append(subtrees, g.sup.Sub(ch.ID))
		}
		if g.trials[ch.ID] == nil {
			g.trials[ch.ID] = newTrial(ch, watch, now, clusterTime(s))
			g.trials[ch.ID].nested = g.isSubtree
		}
		switch g.trials[ch.ID].observe(ch, now) {
		case verdictFailed:
			g.failed, g.ended = append(g.failed, ch), true
		case verdictOpen:
			g.undecided = append(g.undecided, ch)
		}
	}
	return subtrees
}

// isNewSubtree reports whether a selected child is a sub-supervisor that the request has started as a whole.
func (g *group) isNewSubtree(ch supervisor.ChildInfo) bool {
	if ch.Type != supervisor.TypeSupervisor || ch.Status != supervisor.StatusRunning {
		return false
	}
	return g.deploy == nil || startsChild(g.deploy.Supervisor, slices.Concat(g.deploy.Changes, g.deploy.plan), g.sup.Sub(ch.ID))
}

// deadline allows for an excused run, a backoff and the run that decides.
func (g *group) deadline() time.Duration {
	var longest time.Duration
	for _, t := range g.trials {
		longest = max(longest, t.required)
	}
	return maxComeback + 2*longest
}

// expire ends the trials. A child that has exited and does not run has failed; the others stay undecided.
func (g *group) expire() {
	for _, ch := range g.undecided {
		if ch.Status != supervisor.StatusRunning && failedExit(ch) != nil {
			g.failed = append(g.failed, ch)
		}
	}
	g.ended = true
}

// failure returns an error if a child has not stayed up.
func (g *group) failure() error {
	err := failures(g.sup, g.failed)
	if !hasGivenUp(g.info) {
		return err
	}
	return errors.Join(err, fmt.Errorf("%s stopped: its children exited more than %d times within %s; see supnode events, or set "+
		"restart_intensity.exceeded to wait to keep retrying", g.sup, g.info.Intensity.MaxRestarts, g.info.Intensity.Within))
}

// unfinished returns an error if a child has no verdict.
func (g *group) unfinished() error {
	if len(g.undecided) == 0 {
		return nil
	}
	ch := g.undecided[0]
	if isBetweenRuns(ch) {
		return fmt.Errorf("%s is still starting; to learn the outcome, run `supnode wait %s`", g.sup.Sub(ch.ID), g.sup)
	}
	return fmt.Errorf("%s has yet to run for %s; to learn the outcome, run `supnode show %[1]s`",
		g.sup.Sub(ch.ID), g.trials[ch.ID].required)
}

// forgiven returns the children that have crashed without failing their trial.
func (g *group) forgiven() []supervisor.ChildID {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(g.trials)), func(id supervisor.ChildID) bool {
		return g.trials[id].crash == nil || slices.ContainsFunc(g.failed, func(ch supervisor.ChildInfo) bool { return ch.ID == id })
	})
}

func hasGivenUp(s supervisor.Info) bool {
	return s.Status == supervisor.StatusStopped && s.Reason == supervisor.ReasonMaxRestartsExceeded
}

// clusterTime returns the time at which a running supervisor was read, by the clock of its children's exits.
func clusterTime(s supervisor.Info) time.Time {
	return s.StartedAt.Add(time.Duration(s.UptimeMS) * time.Millisecond)
}
