package rollout

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

func exitStatus(err error) int {
	return (&session.Session{IO: session.IO{Err: io.Discard}}).Finish(err, nil, "supnode")
}

func restarts(ids ...supervisor.ChildID) (changes []supervisor.Change) {
	for _, id := range ids {
		changes = append(changes, supervisor.Change{Action: supervisor.ChangeRestart, Child: id})
	}
	return changes
}

func TestOverdueStartLeavesTheOutcomeOpen(t *testing.T) {
	for name, c := range map[string]struct {
		ahead  bool
		plan   []supervisor.Change
		status int
		endsAt time.Duration
	}{
		"its own start":                      {false, restarts("web"), 3, 3 * time.Minute},
		"a retry":                            {true, nil, 3, 2 * time.Minute},
		"a change of another child":          {true, restarts("we", "worker"), 3, 2 * time.Minute},
		"a correction that is still blocked": {true, restarts("web"), 3, 3 * time.Minute},
	} {
		d := &Deploy{Supervisor: "shop", hasPlan: true, plan: c.plan, starts: startWatch{}}
		var err error
		elapsed := 2 * time.Minute
		for ; elapsed < time.Hour; elapsed += 30 * time.Second {
			if err = d.overdue(slowRollout(elapsed), supervisor.Wait{Queued: c.ahead}); err != nil {
				break
			}
		}
		if exitStatus(err) != c.status || elapsed != c.endsAt {
			t.Errorf("%s: status %d after %s: %v", name, exitStatus(err), elapsed, err)
		}
	}
}

func TestChildrenOfACancelledRolloutAreJudged(t *testing.T) {
	d := &Deploy{Supervisor: "shop", Changes: restarts("changed"), plan: restarts("sub/reverted")}
	d.before.Rollout = &supervisor.RolloutInfo{Kind: supervisor.RolloutApply, Status: supervisor.RolloutRunning, Current: []supervisor.ChildID{"stopping"}}
	if got, want := fmt.Sprint(d.judged()), "map[shop:map[changed:true stopping:true] shop/sub:map[reverted:true]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Each look is STATUS, or STATUS/N after the child's Nth exit. They are 600 ms apart, and the window is a second.
func TestTrialIgnoresAnExitThatIsFollowedByARun(t *testing.T) {
	for looks, want := range map[string]verdict{
		"running":                       verdictPassed,
		"pending":                       verdictPassed,
		"running/1 running/1":           verdictOpen,
		"running/1 running/1 running/1": verdictPassed,
		"backoff/1 restarting/1 running/1 running/1 running/1": verdictPassed,
		"running backoff/1 running/1 running/1 running/1":      verdictPassed,
		"running/1 running/2 running/2 running/2":              verdictPassed,
		"backoff/1 running/1 running/1 backoff/2":              verdictOpen,
		"backoff/1 running/1 backoff/2":                        verdictFailed,
		"running running/1 running/2":                          verdictFailed,
		"restarting running":                                   verdictOpen,
		"restarting backoff/1 backoff/2":                       verdictFailed,
		"exited/1":                                             verdictFailed,
	} {
		var tr *trial
		var got verdict
		now := time.Unix(0, 0)
		for look := range strings.FieldsSeq(looks) {
			status, number, exited := strings.Cut(look, "/")
			ch := supervisor.ChildInfo{Status: supervisor.Status(status)}
			if exited {
				ch.LastExit = &supervisor.Exit{Reason: supervisor.ExitError, At: time.Unix(int64(number[0]), 0), LongestRun: 1e6}
			}
			if ch.Status == supervisor.StatusBackoff {
				ch.RetryAt = new(ch.LastExit.At.Add(30 * time.Second))
			} else {
				ch.Incarnation = 1
			}
			if tr == nil {
				tr = newTrial(ch, time.Second, now, now)
			}
			got, now = tr.observe(ch, now), now.Add(600*time.Millisecond)
		}
		if got != want {
			t.Errorf("%s: got verdict %d, want %d", looks, got, want)
		}
	}
}

func TestTrialDoesNotWaitForTheStartAfterADrain(t *testing.T) {
	for stoppedByDeploy, want := range map[bool]verdict{false: verdictPassed, true: verdictOpen} {
		ch := supervisor.ChildInfo{
			Status:   supervisor.StatusRestarting,
			LastExit: &supervisor.Exit{Reason: supervisor.ExitShutdown, BeforeChange: stoppedByDeploy},
		}
		now := time.Unix(0, 0)
		if got := newTrial(ch, time.Second, now, now).observe(ch, now); got != want {
			t.Errorf("stopped by the deploy is %t: got verdict %d, want %d", stoppedByDeploy, got, want)
		}
	}
}

func TestRunsBeforeAResumeAreUnknown(t *testing.T) {
	s := supervisor.Info{Name: "shop", StartedAt: time.Unix(10, 0)}
	earlier := supervisor.Revision{Time: time.Unix(5, 0), Changes: restarts("worker")}
	for name, c := range map[string]struct {
		history []supervisor.Revision
		want    bool
	}{
		"never stopped":         {[]supervisor.Revision{{Time: s.StartedAt}}, false},
		"resumed":               {[]supervisor.Revision{earlier}, true},
		"changed since":         {[]supervisor.Revision{earlier, {Time: time.Unix(20, 0), Changes: restarts("worker")}}, false},
		"another changed since": {[]supervisor.Revision{earlier, {Time: time.Unix(20, 0), Changes: restarts("work")}}, true},
	} {
		if got := predatesResume(supervisor.ChildInfo{Supervisor: "shop", ID: "worker"}, s, c.history); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
