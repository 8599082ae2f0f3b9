package rollout

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

var epoch = time.Unix(1000, 0)

// workerAt returns a worker that began at epoch, has had runs of the given seconds, and then stays up.
func workerAt(now time.Time, reason supervisor.ExitReason, runs []int) supervisor.ChildInfo {
	ch := supervisor.ChildInfo{ID: "worker", Status: supervisor.StatusRunning, Restart: supervisor.Permanent, Incarnation: 1, StartedAt: &epoch}
	var longest time.Duration
	for _, seconds := range runs {
		run := time.Duration(seconds) * time.Second
		end := ch.StartedAt.Add(run)
		if end.After(now) {
			break
		}
		longest = max(longest, run)
		ch.StartedAt, ch.LastExit = &end, &supervisor.Exit{Reason: reason, At: end, LongestRun: supervisor.Duration(longest)}
	}
	return ch
}

func TestCrashedWorkerMustOutlastItsRuns(t *testing.T) {
	const crash = supervisor.ExitError
	for name, c := range map[string]struct {
		reason      supervisor.ExitReason
		runs        []int
		from, until int // the seconds of the first look and of the verdict
		want        verdict
	}{
		"healthy":               {crash, nil, 10, 10, verdictPassed},
		"not crashed yet":       {crash, []int{8}, 1, 1, verdictPassed},
		"crashes after 3s":      {crash, slices.Repeat([]int{3}, 20), 5, 36, verdictFailed},
		"crashes after 8s":      {crash, slices.Repeat([]int{8}, 20), 10, 40, verdictFailed},
		"awaits its database":   {crash, []int{3, 3, 3, 3, 3}, 5, 21, verdictPassed},
		"until a migration":     {crash, []int{3, 3}, 5, 12, verdictPassed},
		"recovered long ago":    {crash, []int{8}, 60, 60, verdictPassed},
		"crashed after an hour": {crash, []int{3600}, 3600, 3630, verdictPassed},
		"exits by design":       {supervisor.ExitNormal, []int{5, 5, 5}, 5, 6, verdictPassed},
	} {
		now := epoch.Add(time.Duration(c.from) * time.Second)
		tr := newTrial(workerAt(now, c.reason, c.runs), time.Second, now, now)
		got := tr.observe(workerAt(now, c.reason, c.runs), now)
		for got == verdictOpen {
			now = now.Add(session.PollInterval)
			got = tr.observe(workerAt(now, c.reason, c.runs), now)
		}
		if at := now.Sub(epoch); got != c.want || at != time.Duration(c.until)*time.Second {
			t.Errorf("%s: got verdict %d at %s, want %d at %ds", name, got, at, c.want, c.until)
		}
	}
}

// Before cluster version 8, an exit has no LongestRun, so the trial must measure the runs itself.
func TestWorkerOfAnOlderClusterMayWaitForItsDatabase(t *testing.T) {
	for name, c := range map[string]struct {
		runs  []int
		until int // the second of the verdict
		want  verdict
	}{
		"awaits its database":      {[]int{3, 3, 3, 3, 3}, 45, verdictPassed},
		"only one run is long":     {[]int{1, 3, 1, 1}, 36, verdictPassed},
		"crashes after 3s":         {slices.Repeat([]int{3}, 20), 33, verdictFailed},
		"crashes within the watch": {[]int{1, 1, 1}, 3, verdictFailed},
	} {
		now := epoch.Add(time.Duration(c.runs[0]) * time.Second) // the watch begins at the first crash
		look := func() supervisor.ChildInfo {
			ch := workerAt(now, supervisor.ExitError, c.runs)
			ch.LastExit.LongestRun = 0
			return ch
		}
		tr := newTrial(look(), 2*time.Second, now, now)
		got := tr.observe(look(), now)
		for got == verdictOpen {
			now = now.Add(session.PollInterval)
			got = tr.observe(look(), now)
		}
		if at := now.Sub(epoch); got != c.want || at != time.Duration(c.until)*time.Second {
			t.Errorf("%s: got verdict %d at %s, want %d at %ds", name, got, at, c.want, c.until)
		}
	}
}

func TestWorkerOfANewSubtreeMayWaitForItsDatabase(t *testing.T) {
	for crashes, wantFailure := range map[int]bool{10: false, 60: true} {
		w := newWindow(nil, 2*time.Second)
		g := &group{sup: "shop/jobs", isSubtree: true, selects: func(supervisor.ChildID) bool { return true }}
		w.add(g)
		runs := slices.Repeat([]int{1}, crashes)
		for now := epoch; !g.ended && now.Sub(epoch) < time.Minute; now = now.Add(session.PollInterval) {
			worker := workerAt(now, supervisor.ExitError, runs)
			g.observe(supervisor.Info{StartedAt: now}, []supervisor.ChildInfo{worker}, now, w.length)
		}
		if w.hasFailed() != wantFailure || len(g.undecided) > 0 {
			t.Errorf("after %d short runs, %d children have failed and %d are undecided", crashes, len(g.failed), len(g.undecided))
		}
	}
}

func TestRunningChildIsUndecidedAtTheDeadline(t *testing.T) {
	w := newWindow(&session.Session{IO: session.IO{Err: new(strings.Builder)}}, time.Second)
	w.addSet(nil, childSet{"shop": {"worker": true}})
	g, now := w.groups[0], epoch.Add(20*time.Second)
	g.observe(supervisor.Info{}, []supervisor.ChildInfo{workerAt(now, supervisor.ExitError, []int{20})}, now, w.length)
	g.expire()
	if err := w.report(t.Context()); exitStatus(err) != 3 || g.deadline() != 2*time.Minute {
		t.Errorf("status %d after %s: %v", exitStatus(err), g.deadline(), err)
	}
}

func TestOnlyAnOpenSubtreeKeepsAGroupWatched(t *testing.T) {
	w := newWindow(nil, time.Second)
	after := w.began.Add(time.Minute)
	parent, other := &group{sup: "shop", lastLook: after}, &group{sup: "sho", lastLook: after}
	subtree := &group{sup: "shop/jobs", isSubtree: true, lastLook: after, undecided: make([]supervisor.ChildInfo, 1)}
	for _, g := range []*group{parent, other, subtree} {
		w.add(g)
	}
	if !w.isWatched(parent) || w.isWatched(other) {
		t.Error("an undecided child must keep its parent watched, and no other supervisor")
	}
	parent.replaced["jobs"] = true
	w.dropReplacedSubtrees(parent)
	if w.isWatched(parent) || subtree.unfinished() != nil {
		t.Error("a subtree that a later request has replaced is still judged")
	}
}

func TestSubtreeThatGivesUpHasCrashed(t *testing.T) {
	for detail, want := range map[string]verdict{supervisor.ReasonMaxRestartsExceeded: verdictOpen, "": verdictPassed} {
		ch := supervisor.ChildInfo{
			Type: supervisor.TypeSupervisor, Status: supervisor.StatusRestarting,
			LastExit: &supervisor.Exit{Reason: supervisor.ExitShutdown, Detail: detail},
		}
		if got := newTrial(ch, time.Second, epoch, epoch).observe(ch, epoch); got != want {
			t.Errorf("after the exit %q: got verdict %d, want %d", detail, got, want)
		}
	}
}

// serveShop serves a tree in which jobs/worker has crashed for good and web has recovered. Like an older node, it has
// no output of failed runs. Its first read fails.
func serveShop(t *testing.T) string {
	crash := &supervisor.Exit{Reason: supervisor.ExitError, Detail: "exit status 8", Output: "\x1bKeyError", At: epoch, LongestRun: 3e9}
	info := supervisor.Info{Name: "shop", StartedAt: epoch, UptimeMS: 10_000, Health: &supervisor.Health{Status: supervisor.HealthDegraded}}
	info.Intensity.Within = supervisor.Duration(time.Second)
	type page struct{ Children []supervisor.ChildInfo }
	answers := map[string]any{
		"shop": info, "shop/jobs": info,
		"shop/children": page{[]supervisor.ChildInfo{
			{Supervisor: "shop", ID: "web", Status: supervisor.StatusRunning, StartedAt: &epoch, LastExit: crash},
			{Supervisor: "shop", ID: "jobs", Status: supervisor.StatusRunning, Type: supervisor.TypeSupervisor},
		}},
		"shop/jobs/children": page{[]supervisor.ChildInfo{
			{Supervisor: "shop/jobs", ID: "worker", Behavior: supervisor.ExecBehavior, Status: supervisor.StatusExited, LastExit: crash},
		}},
	}
	var reads atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, found := answers[strings.TrimPrefix(r.URL.Path, "/v1/supervisors/")]
		switch {
		case reads.Add(1) == 1:
			http.Error(w, `{"status": 500, "code": "internal"}`, http.StatusInternalServerError)
		case !found:
			http.Error(w, `{"status": 404, "code": "not_found"}`, http.StatusNotFound)
		default:
			_ = json.NewEncoder(w).Encode(answer)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestJudgeBlamesOnlyTheRightRequest(t *testing.T) {
	const warning = "shop/jobs/worker, which this request has not changed"
	unchanged := &Deploy{Supervisor: "shop", IsApply: true}
	rolling := supervisor.Info{
		Starting: []supervisor.Name{"shop/jobs/slow"},
		Rollout:  &supervisor.RolloutInfo{Kind: supervisor.RolloutApply, Status: supervisor.RolloutRunning, Current: []supervisor.ChildID{"jobs"}},
	}
	for name, c := range map[string]struct {
		deploys []*Deploy
		status  int
		says    string
	}{
		"new subtree":          {[]*Deploy{{Supervisor: "shop", Changes: restarts("jobs")}}, 1, `| \x1bKeyError`},
		"forgiven crash":       {[]*Deploy{{Supervisor: "shop", Changes: restarts("web")}}, 0, "shop/web has crashed"},
		"retry":                {[]*Deploy{unchanged}, 3, "KeyError"},
		"retry in a rollout":   {[]*Deploy{{Supervisor: "shop", IsApply: true, before: rolling}}, 3, "KeyError"},
		"apply that reverts":   {[]*Deploy{{Supervisor: "shop", IsApply: true, before: rolling, plan: restarts("jobs/slow")}}, 0, warning},
		"another file changes": {[]*Deploy{unchanged, {Supervisor: "blog", IsApply: true, Changes: restarts("web")}}, 0, warning},
		"rollback or scale":    {[]*Deploy{{Supervisor: "shop"}}, 0, warning},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var stderr strings.Builder
			err := Judge(t.Context(), session.Local(session.IO{Err: &stderr}, []string{serveShop(t)}), time.Nanosecond, c.deploys...)
			if got := exitStatus(err); got != c.status {
				t.Errorf("got status %d, want %d: %v", got, c.status, err)
			}
			wantWords(t, stderr.String(), c.says)
		})
	}
}

func TestRetryWaitsOnlyForAChildWithShortRuns(t *testing.T) {
	for _, c := range []struct {
		longest, watch time.Duration
		want           bool
	}{
		{200 * time.Millisecond, DefaultWatch, true},
		{8 * time.Second, DefaultWatch, true},
		{12 * time.Second, DefaultWatch, false},
		{12 * time.Second, 20 * time.Second, true},
	} {
		exit := &supervisor.Exit{Reason: supervisor.ExitError, LongestRun: supervisor.Duration(c.longest)}
		if got := hasOnlyShortRuns(exit, c.watch); got != c.want {
			t.Errorf("a run of %s with --watch %s: got %v", c.longest, c.watch, got)
		}
	}
}

func TestWatchThatLosesTheClusterIsNoSuccess(t *testing.T) {
	w := newWindow(session.Local(session.IO{Err: io.Discard}, nil), time.Second)
	w.giveUpReading("shop", errors.New("connection refused"))
	if err := w.watch(t.Context()); exitStatus(err) != session.ExitPending {
		t.Errorf("watch() = %v with status %d, want %d", err, exitStatus(err), session.ExitPending)
	}
}
