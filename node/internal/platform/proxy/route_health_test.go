package proxy

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/platform/httpproxy"
)

func TestSilenceIsNotRecovery(t *testing.T) {
	// A script has statuses, which three nodes take turns to report, pauses, and changes of the replica.
	broken := "200 " + strings.Repeat("500 ", 12)
	for script, want := range map[string]string{
		broken:                                "",
		broken + "4m58s":                      "critical",
		broken + "5m":                         "warning",
		broken + "23h":                        "warning",
		broken + "24h":                        "",
		broken + "2h 500":                     "warning",
		broken + "2h 400":                     "warning",
		broken + "2h " + broken[4:] + "10s":   "critical",
		broken + "2h 200":                     "",
		broken + "2h 200 2h":                  "",
		broken + "200 5m":                     "",
		broken + "5m unready":                 "warning",
		broken + "5m replaced":                "",
		broken + "replaced 5m":                "",
		"replaced " + broken + "5m":           "warning",
		strings.Repeat("500 ", 900) + "5m":    "warning",
		strings.Repeat("500 ", 9) + "5m":      "",
		strings.Repeat("200 500 ", 30) + "5m": "",
		strings.Repeat("400 499 ", 30) + "5m": "",
	} {
		var nodes []*Manager
		for range 3 {
			nodes = append(nodes, NewManager("n1", true, hclog.NewNullLogger()))
		}
		replica, now := backendOn("n1", "web", true), time.Unix(0, 0)
		for i, step := range strings.Fields(script) {
			if step == "replaced" {
				replica.Inc.Index++
			}
			replica.Ready = step != "unready"
			for _, m := range nodes {
				m.Configure(func(c *Config) { c.Services.Routes = []fsm.Route{{Host: "shop", Backends: []fsm.Backend{replica}}} })
			}
			pause, _ := time.ParseDuration(step)
			now = now.Add(time.Second + pause)
			if status, err := strconv.Atoi(step); err == nil {
				var r recorder
				r.add(&httpproxy.Outcome{Route: "shop", Replica: "web", Status: status, Failed: status > 400}, "broken", "shop", nil)
				nodes[i%3].metrics.recordRequests(&report{Requests: r.take()}, now)
			}
		}
		var samples []Sample
		for _, m := range nodes {
			samples = append(samples, m.RouteHealth(now)["shop"].Samples...)
		}
		got := ""
		if Judge(samples, "requests") != "" {
			got = "critical"
		} else if strings.Contains(JudgeSilence(samples), "no requests since") {
			got = "warning"
		}
		if got != want {
			t.Errorf("%.120s: got %q, want %q", script, got, want)
		}
	}
}
