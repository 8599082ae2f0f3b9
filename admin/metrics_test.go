package admin

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

func TestRequestsAreCounted(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors", pool)
	f.must(http.StatusOK, http.MethodGet, "/v1/supervisors/pool", "")
	f.must(http.StatusNotFound, http.MethodGet, "/v1/supervisors/none", "")
	f.must(http.StatusNotFound, http.MethodGet, "/some/thing", "")
	got := f.ask(http.MethodGet, "/metrics", "").Body.String()
	for _, want := range []string{
		`supnode_http_requests_total{route="POST /v1/supervisors",status="201"} 1`,
		`supnode_http_requests_total{route="GET /v1/supervisors/{sup}",status="200"} 1`,
		`supnode_http_requests_total{route="GET /v1/supervisors/{sup}",status="404"} 1`,
		`supnode_http_requests_total{route="",status="404"} 1`,
		`supnode_http_request_seconds_count{route="GET /v1/supervisors/{sup}"} 2`,
		`supnode_http_requests_in_flight 1`,
	} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("there is no %s in\n%s", want, got)
		}
	}
}

// TestRealNodeExportsMetrics kills a child's process and checks that the metrics reflect it.
func TestRealNodeExportsMetrics(t *testing.T) {
	t.Parallel()
	ca, err := rpc.NewCA(t.TempDir(), 0)
	if err != nil {
		t.Fatal(err)
	}
	tls, err := ca.IssueNode(t.TempDir(), "n1", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	f, nodes := startReal(t, 1, func(cfg *node.Config) {
		cfg.Behaviors = actor.NewRegistry()
		cfg.Behaviors.Register(actor.New("idle", func(*actor.Context, struct{}) (int, error) { return 0, nil }))
		cfg.RPC.TLS, cfg.Routes = (*node.TLSFiles)(&tls), node.RoutesConfig{HTTP: machine.Addr(), HTTPS: machine.Addr()}
	})
	f.untilReady()
	command := process.Listener(t)
	args, _ := json.Marshal(command[1:])
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors",
		`{"name": "pool", "children": [{"id": "w1", "command": "`+command[0]+`", "args": `+string(args)+`, "publish": "`+machine.Addr()+`",
			"route": "shop.test"}]}`)
	f.must(http.StatusOK, http.MethodPost, "/v1/supervisors/pool/children/w1/restart", "")
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors/pool/children", `{"id": "job", "command": "/bin/sleep", "schedule": {"at": "2200-01-01T00:00:00Z"}}`)
	s := nodes[0].Status()
	samples := []string{
		`supnode_events_total{type="child_restarted"} 1`,
		"supnode_leader 1", "supnode_has_leader 1", fmt.Sprintf("supnode_raft_term %d", s.Term),
		`supnode_info{node="n1",role="leader",version="test"} 1`,
		`supnode_children{status="running"} 1`, `supnode_children{status="pending"} 0`, `supnode_children{status="stopped"} 0`,
		`supnode_supervisors{status="running"} 1`, `supnode_nodes{status="up"} 1`,
		"supnode_lease_held 1", "supnode_lease_lapses_total 0", `supnode_agent_children{phase="running"} 1`,
		`supnode_schedules{state="enabled"} 1`, `supnode_schedule_overdue_seconds{child="job",supervisor="pool"} 0`,
		`supnode_problems{kind="route_certificate",severity="warning",supervisor="pool"} 1`, `supnode_route_requests_total{route="shop.test/"} 0`,
		"supnode_guardian_up 1", "supnode_guardian_fenced 0", "supnode_guardian_commands 1",
		`supnode_queue_length{queue="wanting"} 0`, `supnode_queue_length{queue="raft_apply"} 0`,
		`supnode_failover_seconds_count{phase="restart"} 0`, "supnode_commit_failures_total 0",
	}
	var got string
	await.Nil(t, "the metrics to settle", func() error { // the agent, the proxy and the queues change in the background
		got = f.ask(http.MethodGet, "/metrics", "").Body.String()
		for _, want := range samples {
			if !strings.Contains(got, want+"\n") {
				return fmt.Errorf("there is no %s in:\n%s", want, got)
			}
		}
		for _, want := range []string{"\nsupnode_lease_margin_seconds ", "\nsupnode_port_errors_total{", `{scheme="http"}`} {
			if !strings.Contains(got, want) {
				return fmt.Errorf("there is no %q in:\n%s", want, got)
			}
		}
		return nil
	})
	for _, positive := range []string{"supnode_raft_commit_index ", "supnode_raft_applied_index ", "supnode_commit_seconds_count ",
		"supnode_commit_commands_sum ", "supnode_lease_remaining_seconds ", "go_goroutines "} {
		_, rest, found := strings.Cut(got, "\n"+positive)
		var v float64
		if _, err := fmt.Sscan(rest, &v); !found || err != nil || v <= 0 {
			t.Errorf("%sis %v (%v)", positive, v, err)
		}
	}
	if t.Failed() {
		t.Log(got)
	}
	documented(t, got)
}

// documented compares docs/reference/metrics.md with the metrics that an active node exports.
func documented(t *testing.T, metrics string) {
	t.Helper()
	kinds, labels, helps := map[string]string{}, map[string][]string{}, map[string]string{}
	sample := regexp.MustCompile(`^(supnode_\w+?)(?:_bucket|_sum|_count)?(?:\{(.*)\})? `)
	label := regexp.MustCompile(`(\w+)="`)
	for line := range strings.Lines(metrics) {
		if rest, ok := strings.CutPrefix(line, "# HELP supnode_"); ok {
			name, help, _ := strings.Cut(strings.TrimSpace(rest), " ")
			helps["supnode_"+name] = help
		} else if rest, ok := strings.CutPrefix(line, "# TYPE supnode_"); ok {
			name, kind, _ := strings.Cut(strings.TrimSpace(rest), " ")
			kinds["supnode_"+name] = kind
		} else if m := sample.FindStringSubmatch(line); m != nil {
			for _, l := range label.FindAllStringSubmatch(m[2], -1) {
				if l[1] != "le" && !slices.Contains(labels[m[1]], l[1]) {
					labels[m[1]] = append(labels[m[1]], l[1])
				}
			}
		}
	}
	var b strings.Builder
	b.WriteString("# Metrics\n\n`GET /metrics` serves these metrics in the Prometheus format, along with the " +
		"standard Go and process metrics.\nThe [alert rules](../prometheus/alerts.yml) and the [Grafana " +
		"dashboard](../prometheus/grafana.json) use the most important ones.\n\n| Metric | Type | Labels | " +
		"Description |\n|---|---|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(helps)) {
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", name, kinds[name], strings.Join(labels[name], ", "), strings.ReplaceAll(helps[name], "|", `\|`))
	}
	expect.File(t, filepath.Join("..", "docs", "reference", "metrics.md"), b.String())
}
