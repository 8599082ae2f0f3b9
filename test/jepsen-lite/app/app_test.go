//go:build integration

package app

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	RunIfSandbox()
	os.Exit(harness.Main(m))
}

// The steps are fixed instead of the time, so that a slow machine checks as much as a fast one.
func TestAppUnderFaults(t *testing.T) {
	machine.SkipUnlessTiming(t) // the tutorial in test/docs runs the same app for every change
	if err := CheckMachine(); err != nil {
		t.Skip(err)
	}
	steps, err := Select("deploy,power-cut-all,power-cut-all-computing,partition-host,restore,lose-majority")
	expect.NoError(t, err)
	dir := t.TempDir()
	o := Options{Binary: harness.Supnode(t), Seed: 1, Steps: steps, Hold: 5 * time.Second, TTL: 10 * time.Second}
	expect.NoError(t, Run(t.Context(), o, dir, t.Output()))
	h, err := Load(dir)
	expect.NoError(t, err)
	report := judge.Check(h)
	t.Log(report)
	if !report.OK() {
		log, _ := os.ReadFile(filepath.Join(dir, "operator.log"))
		t.Fatalf("the operator's commands:\n%s", log)
	}
	for _, v := range report.Verdicts {
		if v.Checked == 0 && v.Name != "alerts" { // that needs an outage of two minutes
			t.Errorf("%s was not exercised", v.Name)
		}
	}
	h.Busy, h.Stalls = nil, nil
	if unexcused := judge.Check(h); !unexcused.OK() {
		t.Errorf("the machine was busy, so these checks decided nothing; run the test again on an idle machine:\n%v", unexcused)
	}
}

func TestREADMEHasTheManifest(t *testing.T) {
	readme, err := os.ReadFile("../../../README.md")
	expect.NoError(t, err)
	m, err := findManifest("shop.yaml", string(readme))
	expect.NoError(t, err)
	expect.NoError(t, harness.Lacks(m.text, "name: shop", "route: "+site, "shop-db", "pgdata:/var/lib/postgresql/data", "3000"))
	for _, text := range []string{m.text, file("compose.yaml")} {
		if probes := webProbe.FindAllString(text, -1); len(probes) != 1 {
			t.Errorf("want one probe of the web app, found %q", probes)
		}
	}
}

func TestPlanFollowsItsSeedAndTakesEveryStep(t *testing.T) {
	steps, err := Select("all,-disk")
	expect.NoError(t, err)
	plan := func(seed uint64) (moves []string) {
		for p := newPlanner(Options{Seed: seed, Steps: steps}); !p.complete(); {
			r := p.next()
			for _, m := range slices.Concat(r.calm, r.storm) {
				moves = append(moves, fmt.Sprint(m.Name, m.target, m.delay, m.hold))
			}
		}
		return moves
	}
	first := plan(1)
	if len(first) != len(Steps)-2 || strings.Contains(fmt.Sprint(first), "disk-") {
		t.Errorf("want each step once, except the two disk faults: %q", first)
	}
	if !slices.Equal(first, plan(1)) || slices.Equal(first, plan(2)) {
		t.Error("the seed does not decide the plan")
	}
}

func TestDiskFaultsRefuseOtherFileSystems(t *testing.T) {
	if f, err := openDisk(t.TempDir(), "n1.disk"); err == nil {
		f.Close()
		t.Error("a temporary directory passed for the disk of a host")
	}
}
