//go:build integration

package mutation

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/app"
	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	app.RunIfSandbox()
	os.Exit(m.Run())
}

// undoneFixes restores faults that supnode once had. The test of each is the promise of the workload app that
// it breaks. A run with all steps takes half an hour, and finds some of them only with certain seeds.
var undoneFixes = []struct {
	fault
	steps   string
	hold    time.Duration
	symptom string
}{
	{fault{"deploy_cuts_slow_requests", "node/internal/guardian/task_drain.go",
		"return max(d.requestsBy, d.connsBy)", "return d.connsBy",
		"planned"}, "deploy,rollback", 0, "502"},
	{fault{"probe_lacks_host_of_route", "node/internal/guardian/task_route.go",
		`"Host": r.Host, `, "",
		"planned"}, "deploy", 0, "400"},
	{fault{"deploy_restarts_database", "node/internal/platform/images/recorded.go",
		"return &kept", "return spec",
		"planned"}, "deploy", 0, "restarted the database"},
	{fault{"failing_route_is_invisible", "node/internal/platform/ports/problems.go",
		`.Failure; failure != "" {`, ".Failure; false {",
		"alerts"}, "site-fails,dead-registry", 140 * time.Second, "names no problem"},
	{fault{"older_disk_is_accepted", "node/internal/platform/volumes/use.go",
		"&u.version, &u.at)", "&u.version)",
		"current"}, "old-disk", 0, "rows, but had"},
	{fault{"firewall_reload_cuts_containers_off", "internal/container/podman/firewall.go",
		"if len(lost) > 0 && !futile {", "if false {",
		"recovery"}, "firewall-reload,dead-registry", 0, "a request to"},
}

func TestUndoneFixesMatchTheSource(t *testing.T) {
	for _, f := range undoneFixes {
		t.Run(f.name, func(t *testing.T) { f.apply(t) })
	}
}

func TestAppFindsUndoneFixes(t *testing.T) {
	if !*inject {
		t.Skip("builds supnode and runs a cluster for each fault; run it with -inject")
	}
	if err := app.CheckMachine(); err != nil {
		t.Skip(err)
	}
	for _, f := range undoneFixes {
		t.Run(f.name, func(t *testing.T) {
			steps, err := app.Select(f.steps)
			expect.NoError(t, err)
			dir := t.TempDir()
			o := app.Options{Binary: filepath.Join(dir, "supnode"), Seed: 1, Steps: steps, Hold: f.hold, TTL: 10 * time.Second}
			build := machine.Build("./cmd/supnode", o.Binary, "-overlay", f.overlay(t))
			build.Dir, build.Stderr = root, t.Output()
			expect.NoError(t, build.Run())
			expect.NoError(t, app.Run(t.Context(), o, dir, t.Output()))
			h, err := app.Load(dir)
			expect.NoError(t, err)
			report := judge.Check(h)
			t.Log(report)
			for _, v := range report.Verdicts {
				for _, found := range v.Violations {
					if v.Name == f.test && strings.Contains(found.Text, f.symptom) {
						return
					}
				}
			}
			t.Errorf("no violation of %s mentions %q", f.test, f.symptom)
			if n := len(h.Statuses); n > 0 { // the logs are deleted with dir
				t.Logf("the last status was %+v", h.Statuses[n-1])
			}
		})
	}
}
