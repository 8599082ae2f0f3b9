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

// figures is where the alerts and the dashboard for Grafana are.
var figures = filepath.Join("..", "..", "docs", "prometheus")

// Prometheus takes the alerts and what the dashboard for Grafana asks; the alerts say the right thing at the right time, and all
// metrics in both are those that nodes tell.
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
	if err := yaml.Unmarshal([]byte(read(t, filepath.Join(figures, "alerts.yml"))), &alerts); err != nil {
		t.Fatal(err)
	}
	known := read(t, filepath.Join("..", "..", "docs", "metrics.md"))
	uses := func(what, expr string) {
		t.Helper()
		names := regexp.MustCompile(`\bsupnode_\w+`).FindAllString(expr, -1)
		if len(names) == 0 {
			t.Errorf("%s looks at no metric: %s", what, expr)
		}
		for _, name := range names {
			if !strings.Contains(known, "`"+strings.TrimSuffix(name, "_bucket")+"`") {
				t.Errorf("%s looks at %s, which no node tells", what, name)
			}
		}
	}
	for _, r := range alerts.Groups[0].Rules {
		uses(r.Alert, r.Expr)
		if r.Labels["severity"] == "" || r.Annotations["summary"] == "" || r.Annotations["description"] == "" {
			t.Errorf("%s does not say how bad it is, what it is and what to do", r.Alert)
		}
	}

	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(read(t, filepath.Join(figures, "grafana.json"))), &dashboard); err != nil {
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
		cmd.Dir = figures
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}
