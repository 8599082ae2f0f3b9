package findings

import (
	"fmt"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// failingAttempts is the number of failures after which an alarm is a problem.
const failingAttempts = 3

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

// incompleteRollouts finds the deploys that wait or have failed. It includes a failed start, after which the app is
// missing from every list.
func incompleteRollouts(state *fsm.State) (found []service.Problem) {
	for _, o := range state.FailedStarts(time.Now()) {
		name := o.Service.Supervisor
		found = append(found, service.WorkloadProblem(name, "%s is not running: %s", name, o.Reason).About(string(name)))
	}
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
	case s.ApplyFailed && s.Status != sup.StatusStopped:
		return fmt.Sprintf("the last apply of %s did not succeed, so its previous version still runs; "+
			"see `supnode history %[1]s`, and apply a corrected manifest or the previous one", s.Name)
	}
	return ""
}

func crashLoops(state *fsm.State) (found []service.Problem) {
	for _, o := range state.CrashLoops(time.Now()) {
		p := service.WorkloadProblem(o.Service.Supervisor, "%s is in a crash loop: %s", o.Service, o.Reason)
		found = append(found, p.About(o.Service.String()))
	}
	return found
}

// excessKeys reports when the saved state that is never evicted exceeds the limits for other retained data.
func excessKeys(state *fsm.State) []service.Problem {
	bytes, stopped, largest := state.UnevictableUsage()
	var excess string
	switch limit := state.Settings().RetentionLimit(); {
	case bytes > limit:
		excess = fmt.Sprintf("the saved state of stopped supervisors and removed children uses %.1f MiB, more than retained_bytes (%s)",
			float64(bytes)/(1<<20), sup.Size(limit))
	case stopped > fsm.MaxStopped:
		excess = fmt.Sprintf("%d stopped supervisors have saved state", stopped)
	default:
		return nil
	}
	detail := fmt.Sprintf("%s; it is never evicted, so delete what you no longer need, as with `supnode rm --yes %s`",
		excess, largest)
	return []service.Problem{{Detail: detail}}
}

// unreadableReleases reports the nodes whose program leaves saved state to the nodes that started earlier.
func unreadableReleases(state *fsm.State) (found []service.Problem) {
	for _, u := range state.UnreadableReleases() {
		p := service.WorkloadProblem(u.Child.Supervisor, "the program on node %s cannot read the saved state of %s, "+
			"which therefore needs a node that started earlier", u.Node, u.Child)
		found = append(found, p.About(string(u.Node)))
	}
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
