package health

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
)

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	expect.NoError(t, err)
	return string(text)
}

func TestManualListsEveryKind(t *testing.T) {
	const manual = "../../docs/reference/problems.md"
	table := "# Problems\n\nThis page is generated from the program. It lists each kind of problem that [`supnode status`](../operating/monitoring.md) reports.\n" +
		"In the remedies, SUBJECT, APP and NODE stand for the affected child, its app and the node.\n\n" +
		"| Kind | Severity | Meaning | Remedy |\n|---|---|---|---|\n"
	for _, k := range kinds {
		if first, _ := lookup(k.Name); first != k || k.Severity == "" || k.Title == "" || k.Meaning == "" || k.Remedy == "" {
			t.Fatalf("%s is incomplete or declared twice", k.Name)
		}
		meaning := k.Meaning
		if len(k.Alerts) > 0 {
			meaning += fmt.Sprintf(" Its alert is `%s`.", strings.Join(k.Alerts, "` or `"))
		}
		table += fmt.Sprintf("| `%s` | %s | %s | %s. |\n", k.Name, k.Severity, meaning, strings.ToUpper(k.Remedy[:1])+k.Remedy[1:])
	}
	expect.File(t, manual, table)
}

// Whatever Prometheus can alert on must reach the webhook too, and every kind must have an alert.
func TestEveryAlertHasAKind(t *testing.T) {
	// These alerts watch one cause or sign of a kind, and do not stand in for it.
	kindOf := map[string]*Kind{
		"SupnodeIsSilent":             NoLeader, // the heartbeat stops
		"SupnodeChildrenWaitForANode": ServiceDown,
		"SupnodeTooManyRestarts":      ServiceDown,
		"SupnodeLeaseLapsed":          NodeDown,
		"SupnodeSlowCommits":          Network,
	}
	covered := map[string][]string{} // by severity
	for _, k := range kinds {
		for _, alert := range k.Alerts {
			kindOf[alert] = k
		}
		if len(k.Alerts) > 0 {
			covered[k.Severity] = append(covered[k.Severity], k.Name)
		}
	}
	for _, rule := range strings.Split(read(t, "../../docs/prometheus/alerts.yml"), "- alert: ")[1:] {
		name, severity := strings.Fields(rule)[0], regexp.MustCompile(`severity: (\w+)`).FindStringSubmatch(rule)[1]
		switch k := kindOf[name]; {
		case name == "SupnodeProblem":
			if want := fmt.Sprintf(`{severity=%q, kind!~%q}`, severity, strings.Join(covered[severity], "|")); !strings.Contains(rule, want) {
				t.Errorf("%s must select %s", name, want)
			}
		case k == nil:
			t.Errorf("%s has no kind", name)
		case name == "SupnodeServerBehind" && severity == Critical:
			// This released alert must keep paging, but a critical kind would stop the heartbeat despite a quorum.
		case k.Severity != severity:
			t.Errorf("%s is %s, and %s is %s", name, severity, k.Name, k.Severity)
		}
		delete(kindOf, name)
	}
	for name := range kindOf {
		t.Errorf("there is no alert %s", name)
	}
}

func TestCausesComeFirstAndSurviveShortening(t *testing.T) {
	list := []Problem{{Kind: "of_a_later_release", Severity: Critical}}
	for _, k := range []*Kind{DiskLow, RouteFailing, BackupOverdue, ServiceDown, Volume, NodeDown} {
		list = append(list, slices.Repeat([]Problem{k.Complete(Problem{})}, 30)...)
	}
	slices.SortStableFunc(list, Compare)
	var got []string
	for _, p := range Shorten(list, 8, func(p Problem) string { return p.Kind }) {
		got = append(got, p.Kind)
	}
	if want := "node_down volume service_down route_failing backup_overdue of_a_later_release disk_low"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestTitleAndRemedyNameTheSubject(t *testing.T) {
	p := CrashLoop.Complete(Problem{Supervisor: "shop/jobs", Subject: "shop/jobs/NODE", Detail: "it crashed"})
	if p.Supervisor != "shop" || p.Detail != "it crashed; see `supnode logs shop/jobs/NODE`" || Title(p) != "shop/jobs/NODE is crashing" {
		t.Errorf("got %+v with the title %q", p, Title(p))
	}
}

func TestTaskFailsUntilItSucceedsOrItsLoopEnds(t *testing.T) {
	var tasks Tasks
	check := func(after time.Duration, want string) {
		t.Helper()
		if got := fmt.Sprint(tasks.Problems(time.Now().Add(after))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	ctx := WithTasks(t.Context(), &tasks)
	leading, stepDown := context.WithCancel(ctx)
	Report(ctx, "sweep", errors.New("busy"))
	Report(leading, "renew", errors.New("denied"))
	check(0, "[]")
	check(taskGrace, "[cannot renew: denied cannot sweep: busy]")
	stepDown()
	check(taskGrace, "[cannot sweep: busy]")
	Report(ctx, "sweep", nil)
	check(taskGrace, "[]")
}
