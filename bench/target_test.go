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

func TestTargets(t *testing.T) {
	for _, c := range []struct {
		metric  *metric
		current float64
		met     bool
	}{{manifestRate, 30, true}, {manifestRate, 29, false}, {leaderMemory, 5, true}, {leaderMemory, 6, false}} {
		b := &bench{current: newVersion("a")}
		b.current.add(c.metric, c.current)
		if got := b.rows()[0].Target; got != nil {
			t.Errorf("%s: got %v without a reference", c.metric.name, got)
		}
		b.release = newVersion("b")
		b.release.add(c.metric, 10)
		if got := b.rows()[0].Target; got.Met != c.met {
			t.Errorf("%s at %v: got %v", c.metric.name, c.current, got)
		}
	}
}
