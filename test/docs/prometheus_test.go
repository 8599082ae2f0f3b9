//go:build integration

package docs

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// monitoringDir is the directory of the alerts and the Grafana dashboard.
var monitoringDir = filepath.Join("..", "..", "docs", "prometheus")

// Prometheus accepts the alerts and the dashboard's queries, the alerts fire as expected, and both
// use only metrics that nodes export.
func TestAlertsAndDashboardForPrometheus(t *testing.T) {
	t.Parallel()
	var alerts struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr         string
				Labels, Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, filepath.Join(monitoringDir, "alerts.yml"))), &alerts); err != nil {
		t.Fatal(err)
	}
	known := read(t, filepath.Join("..", "..", "docs", "reference", "metrics.md"))
	uses := func(what, expr string) {
		t.Helper()
		names := regexp.MustCompile(`\bsupnode_\w+`).FindAllString(expr, -1)
		if len(names) == 0 {
			t.Errorf("%s uses no metric: %s", what, expr)
		}
		for _, name := range names {
			if !strings.Contains(known, "`"+strings.TrimSuffix(name, "_bucket")+"`") {
				t.Errorf("%s uses %s, which no node exports", what, name)
			}
		}
	}
	for _, r := range alerts.Groups[0].Rules {
		uses(r.Alert, r.Expr)
		if r.Labels["severity"] == "" || r.Annotations["summary"] == "" || r.Annotations["description"] == "" {
			t.Errorf("%s does not give its severity, the problem and the remedy", r.Alert)
		}
	}

	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(read(t, filepath.Join(monitoringDir, "grafana.json"))), &dashboard); err != nil {
		t.Fatal(err)
	}
	asked := strings.Builder{}
	asked.WriteString("groups:\n  - name: panels\n    rules:\n")
	for i, p := range dashboard.Panels {
		for j, target := range p.Targets {
			uses(p.Title, target.Expr)
			expr := strings.NewReplacer("$__rate_interval", "1m", "$job", "supnode").Replace(target.Expr)
			fmt.Fprintf(&asked, "      - {record: 'panel:%d:%d', expr: %q}\n", i, j, expr)
		}
	}

	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed (Debian's package prometheus has it)")
	}
	panels := filepath.Join(t.TempDir(), "panels.yml")
	if err := os.WriteFile(panels, []byte(asked.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"check", "rules", "alerts.yml", panels}, {"test", "rules", "alerts.test.yml"}} {
		cmd := exec.Command("promtool", args...)
		cmd.Dir = monitoringDir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}
