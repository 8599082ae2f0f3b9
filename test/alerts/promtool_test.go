//go:build integration

package alerts

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/expect"
)

func needPromtool(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real nodes")
	}
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed")
	}
	t.Parallel()
}

// sample is one scrape of every node, by series.
type sample map[string]float64

var metricLine = regexp.MustCompile(`(?m)^(supnode_\w+)(?:\{(.*)\})? (\S+)$`)

func scrape(t *testing.T, c *supnodetest.Cluster) sample {
	s := sample{}
	for _, name := range c.Names() {
		w := httptest.NewRecorder()
		promhttp.HandlerFor(c.Node(name).Metrics(), promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		for _, m := range metricLine.FindAllStringSubmatch(w.Body.String(), -1) {
			value, err := strconv.ParseFloat(m[3], 64)
			expect.NoError(t, err)
			if strings.HasSuffix(m[1], "_timestamp_seconds") {
				value -= float64(time.Now().Unix()) // promtool's clock starts at zero
			}
			s[fmt.Sprintf(`%s{job="a",instance=%q,%s}`, m[1], name, m[2])] = value
		}
	}
	return s
}

// count returns the number of positive series that match a pattern.
func (s sample) count(pattern string) (n int) {
	re := regexp.MustCompile(pattern)
	for series, value := range s {
		if value > 0 && re.MatchString(series) {
			n++
		}
	}
	return n
}

// scrapeWhen returns the first scrape in which every pattern matches a positive series.
func scrapeWhen(t *testing.T, c *supnodetest.Cluster, patterns ...string) (s sample) {
	t.Helper()
	c.Wait(strings.Join(patterns, " and "), func() bool {
		s = scrape(t, c)
		return !slices.ContainsFunc(patterns, func(p string) bool { return s.count(p) == 0 })
	})
	return s
}

// expectAlerts checks how many alerts match each selector after 30 minutes, during which gauges
// keep their value in during and counters keep growing as they did since before.
func expectAlerts(t *testing.T, before, during sample, want map[string]int) {
	t.Helper()
	rules, err := filepath.Abs("../../docs/prometheus/alerts.yml")
	expect.NoError(t, err)
	var b strings.Builder
	fmt.Fprintf(&b, "rule_files: [%q]\ntests:\n- interval: 1m\n  input_series:\n", rules)
	for series, value := range before {
		if _, ok := during[series]; !ok {
			fmt.Fprintf(&b, "  - {series: '%s', values: %f stale}\n", series, value)
		}
	}
	for series, value := range during {
		step := 0.0
		if strings.Contains(series, "_total{") || strings.Contains(series, "_bucket{") {
			step = value - before[series]
		}
		fmt.Fprintf(&b, "  - {series: '%s', values: %f %f%+fx30}\n", series, before[series], value, step)
	}
	b.WriteString("  promql_expr_test:\n")
	for selector, n := range want {
		fmt.Fprintf(&b, "  - {expr: 'count(ALERTS{alertstate=\"firing\", %s}) or vector(0)', eval_time: 30m, exp_samples: [{value: %d}]}\n", selector, n)
	}
	file := filepath.Join(t.TempDir(), "test.yml")
	expect.NoError(t, os.WriteFile(file, []byte(b.String()), 0o600))
	if out, err := exec.Command("promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
