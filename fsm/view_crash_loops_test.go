package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// describeVerdict lists the problems of the workloads at the time of the last entry.
func describeVerdict(s *State) string {
	var found []string
	add := func(adjective string, list []Outage) {
		for _, o := range list {
			found = append(found, fmt.Sprint(o.Service.Child, " ", adjective))
		}
	}
	add("down", s.Shortfalls(s.Wall(), NoneReady))
	add("degraded", s.Shortfalls(s.Wall(), SomeReady))
	add("loops", s.CrashLoops(s.Wall()))
	slices.Sort(found)
	return strings.Join(found, ", ")
}

func TestCrashLoopHasOneVerdict(t *testing.T) {
	cycle := func(run, reason, wait string) string {
		return fmt.Sprintf("advance %s | ended app/w %s | settle | advance %s | finish", run, reason, wait)
	}
	for name, c := range map[string]struct{ children, cycle, want, recovery string }{
		"short runs":           {"w~6s/6s/1h", cycle("6s", "error", "6s"), "w down, w loops", "30s"},
		"long backoff":         {"w~6m/6m/1h", cycle("70s", "error", "6m"), "w down, w loops", "140s"},
		"runs of any length":   {"w~30s/30s/1h", strings.Repeat(cycle("5s", "error", "30s")+" | ", 3) + cycle("28s", "error", "30s"), "w down, w loops", "56s"},
		"mostly up":            {"w~20s/20s/1h", cycle("4m", "error", "20s"), "w loops", "8m"},
		"group":                {"a w~20s/20s/1h z strategy=rest_for_one", cycle("6s", "error", "20s"), "w down, w loops, z down", "30s"},
		"whole group":          {"a w~20s/20s/1h z strategy=one_for_all", cycle("6s", "error", "20s"), "a down, w down, w loops, z down", "30s"},
		"exits at once with 0": {"w~6s/6s/1h", cycle("300ms", "normal", "6s"), "w down, w loops", "30s"},
		"recycles":             {"w~30s/30s/1h", cycle("5s", "normal", "30s"), "", "0s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPlayer(t, format.Version)
			p.run("nodes n1 | start app " + c.children + " max=100/1s | finish" + strings.Repeat(" | "+c.cycle, loopCrashes+1))
			for _, step := range strings.Split(strings.Repeat(c.cycle+" | ", loopRuns)+"finish", " | ") {
				p.run(step)
				if got := describeVerdict(p.s); got != c.want {
					t.Fatalf("after %q: got %q, want %q", step, got, c.want)
				}
			}
			p.run("advance " + c.recovery)
			p.want("after a long run", describeVerdict(p.s), "")
			p.run("ended app/w error | settle | advance 6m | finish")
			p.want("after a single further crash", describeVerdict(p.s), "")
		})
	}
}

func TestChildThatUsuallyReturnsIsDownAfterAMinute(t *testing.T) {
	for reason, want := range map[string]string{"normal": "w down", "error": "w down, w loops"} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1 | start app w" + strings.Repeat(" | finish | advance 2m | ended app/w "+reason, loopCrashes) + " | advance 61s")
		p.want(reason, describeVerdict(p.s), want)
	}
}

func TestNormalExitIsACrashOnlyIfItIsPremature(t *testing.T) {
	for run, want := range map[string]int{"300ms": 1, "5s": 0} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1 | start app w~1s/1s/1h | finish | advance " + run + " | ended app/w normal")
		p.want("crashing in backoff", p.s.Health("app").Crashing, fmt.Sprint(want))
		p.run("advance 1s | finish")
		p.want("crashing while it runs", p.s.Health("app").Crashing, fmt.Sprint(want))
	}
}

func TestFailedRunOfAScheduleIsNoCrashLoop(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	spec := p.manifest([]string{"start", "app", "w:transient"}, nil)
	spec.Children[0].Schedule = &sup.Schedule{Cron: "@daily"}
	p.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec.WithDefaults()}})
	p.run("finish")
	p.ask(Command{ControlSchedule: &ControlSchedule{Key: sup.Key{Supervisor: "app", Child: "w"}, Action: sup.ScheduleRun}})
	p.run("finish | ended app/w error | advance 1h")
	h := p.s.Health("app")
	p.want("health", fmt.Sprint(h.Status, " ", h.Crashing), "unstable 0")
}
