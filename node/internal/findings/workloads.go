package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/alarm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// failingAttempts is the number of failures after which an alarm is a problem.
	failingAttempts = 3
	// A child is in a crash loop after loopCrashes within loopWindow. Only the last loopEvents are searched.
	loopCrashes, loopWindow, loopEvents = 3, 10 * time.Minute, 2000
)

// shortfalls returns a finder for the services that lack children to the given extent.
func shortfalls(extent fsm.Extent, adjective string) func(*fsm.State) []service.Problem {
	return func(state *fsm.State) (found []service.Problem) {
		for _, o := range state.Shortfalls(time.Now(), extent) {
			name := strings.TrimSuffix(fmt.Sprintf("%s/%s", o.Service.Supervisor, o.Service.Child), "/")
			found = append(found, service.WorkloadProblem(o.Service.Supervisor, "%s is %s: %s", name, adjective, o.Reason).About(name))
		}
		return found
	}
}

func slowStarts(state *fsm.State) (found []service.Problem) {
	for rec := range state.Supervisors() {
		if _, nested := rec.Name.Parent(); nested {
			continue
		}
		for _, start := range state.SlowStarts(rec.Name) {
			start.LastProbe = "" // only operators may read it
			info, _ := state.InfoWithoutHealth(rec.Name)
			found = append(found, service.Problem{
				Supervisor: rec.Name, Subject: string(start.Supervisor.Sub(start.Child)), Detail: health.DescribeSlowStart(info, start),
			})
		}
	}
	return found
}

// incompleteRollouts omits a rollout that has failed without changing a child, because its request has said so and
// nothing is left to repair.
func incompleteRollouts(state *fsm.State) (found []service.Problem) {
	for rec := range state.Supervisors() {
		info, _ := state.InfoWithoutHealth(rec.Name)
		if detail := describeRollout(info); detail != "" {
			found = append(found, service.Problem{Supervisor: rec.Name, Subject: string(rec.Name), Detail: detail})
		}
	}
	return found
}

func describeRollout(s sup.Info) string {
	running := s.Rollout != nil && s.Rollout.Status == sup.RolloutRunning
	_, nested := s.Name.Parent()
	switch {
	case running && s.Rollout.Waiting != "":
		return fmt.Sprintf("the rollout of %s is waiting: %s", s.Name, s.Rollout.Waiting)
	case !running && !nested && s.MixedVersions:
		return fmt.Sprintf("%s has mixed versions, because an apply has changed only some children; apply a manifest or roll back", s.Name)
	}
	return ""
}

// crashLoops reads the events, because a child without a backoff does not count its crashes. A loop has ended
// once the child has run for a minute and for twice as long as between its crashes, or its spec has changed.
func crashLoops(state *fsm.State, now time.Time) (found []service.Problem) {
	_, _, newest := state.Events(0, 0)
	events, _ := state.EventsFrom(newest - min(newest, loopEvents))
	crashes := map[sup.Key][]sup.Event{}
	for e := range events {
		if e.Type != sup.EventChildStopped && e.Type != sup.EventChildStarted || now.Sub(e.Time) > loopWindow {
			continue
		}
		k := sup.Key{Supervisor: e.Supervisor, Child: e.Child}
		switch c := state.Child(k); {
		case c == nil || c.Schedule != nil:
		case e.Type == sup.EventChildStarted: // earlier events belong to a previous child with this ID
			delete(crashes, k)
		case e.Reason == string(sup.ExitError) || e.Reason == string(sup.ExitNormal) && c.Spec.Restart == sup.Permanent:
			crashes[k] = append(crashes[k], e)
		case e.Reason == string(sup.ExitShutdown):
			delete(crashes, k)
		}
	}
	for k, list := range crashes {
		c, last := state.Child(k), list[len(list)-1]
		if len(list) < loopCrashes || c.LastExit == nil || c.LastExit.BeforeChange {
			continue
		}
		span, status := last.Time.Sub(list[0].Time), c.Status(state.Clock())
		recent := now.Sub(last.Time) < max(time.Minute, 2*span/time.Duration(len(list)-1))
		if status == sup.StatusBackoff || recent && status != sup.StatusStopped && status != sup.StatusExited {
			found = append(found, service.WorkloadProblem(k.Supervisor, "%s is in a crash loop: it crashed %d times within %s, last with: %s",
				k, len(list), max(time.Second, span.Round(time.Second)), cmp.Or(last.Cause, last.Exit, last.Reason)).About(k.String()))
		}
	}
	slices.SortFunc(found, func(a, b service.Problem) int { return cmp.Compare(a.Detail, b.Detail) })
	return found
}

// failingAlarms finds the first failing alarm or durable message of each supervisor. Only operators may see
// its name and error.
func failingAlarms(state *fsm.State) (found []service.Problem) {
	reported := map[sup.Name]bool{}
	report := func(k sup.Key, fault string) {
		reported[k.Supervisor] = true
		p := service.WorkloadProblem(k.Supervisor, "an alarm or durable message of %s %s", k, fault)
		found = append(found, p.About(string(k.Supervisor)))
	}
	for rec := range state.Supervisors() {
		for c := range state.WithAlarms(rec.Name, 0) {
			if a := alarm.Failing(c.Kept.Alarms.Data, failingAttempts); a != nil {
				report(c.Key, fmt.Sprintf("has failed %d times", a.Attempts))
				break
			}
		}
	}
	for m := range state.Messages("") {
		if reported[m.From.Supervisor] {
			continue
		}
		if status := state.StatusOf(m); status.Stranded {
			report(m.From, "cannot reach its recipient")
		} else if status.Attempts >= failingAttempts {
			report(m.From, fmt.Sprintf("has failed %d times", status.Attempts))
		}
	}
	return found
}
