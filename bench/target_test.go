//go:build integration

package main

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/supnode/supnode/bench/report"
)

func TestTableFitsScreenWithoutDuplicates(t *testing.T) {
	b, names := &bench{current: newVersion("a"), release: newVersion("b")}, map[string]bool{}
	for _, m := range metrics {
		if names[m.name] {
			t.Errorf("duplicate row %q", m.name)
		}
		names[m.name] = true
		b.current.add(m, 12345)
		b.release.add(m, 12345)
	}
	var table strings.Builder
	if err := (&report.Report{Rows: b.rows()}).Table(&table); err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(table.String(), "\n") {
		if utf8.RuneCountInString(line) > 100 {
			t.Errorf("line is too long: %s", line)
		}
	}
}

func TestTargetsAndRegressions(t *testing.T) {
	defer func(all []*metric) { metrics = all }(metrics)
	rate := define("test", "rate", "/s", ratio(2, "64 writers", sum(commitRate64)))
	duration := define("test", "duration", "s", ratio(1.1, "2 commits", sum(commit, commit)))
	for _, c := range []struct {
		metric, reference *metric
		current           float64
		met, regressed    bool
	}{
		{rate, commitRate64, 20, true, false}, {rate, commitRate64, 9.5, false, false}, {rate, commitRate64, 9, false, true},
		{duration, commit, 10.5, true, false}, {duration, commit, 11.5, true, true},
		{duration, commit, 21.5, true, true}, {duration, commit, 22.5, false, true},
	} {
		b := &bench{current: newVersion("a")}
		b.current.add(c.metric, c.current)
		if got := b.rows()[0]; got.Target != nil || got.Regressed {
			t.Errorf("%s: got %+v without a reference", c.metric.name, got)
		}
		b.release = newVersion("b")
		b.release.add(c.metric, 10)
		b.current.add(c.reference, 10)
		if got := b.rows()[1]; got.Target.Met != c.met || got.Regressed != c.regressed {
			t.Errorf("%s at %v: got %+v, regressed %t", c.metric.name, c.current, got.Target, got.Regressed)
		}
	}
}

func TestLagVoidsOnlyAMissedTarget(t *testing.T) {
	for lost, void := range map[int]bool{0: false, 1: true} {
		b := &bench{current: newVersion("a")}
		b.current.time(servers1k.lag, 2*maxTimerLag)
		b.current.count(servers1k.lapses, lost)
		if got := servers1k.lapses.target(b, servers1k.lapses); (got == nil) != void {
			t.Errorf("with %d lost leases, the verdict is %+v", lost, got)
		}
	}
}
