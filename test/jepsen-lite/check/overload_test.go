package check

import (
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

func TestAdviceNeedsStallThatMayExplainFailure(t *testing.T) {
	type change = func(*history.History)
	stall := func(d time.Duration) change {
		return func(h *history.History) { h.Stalled, h.Rounds[0].Stalled = d, d }
	}
	var (
		stalled        = stall(50 * time.Millisecond)
		stalledEarlier = func(h *history.History) { h.Stalled = time.Second }
		spinning       = func(h *history.History) { h.Rounds[0].Waited = 1 }
		stuck          = func(h *history.History) { h.Rounds[0].Converged = 0 }
		panicked       = func(h *history.History) { h.Trouble = []string{"n1: panic: index out of range"} }
		duplicate      = func(h *history.History) { h.Lives = append(h.Lives, life(a, "n2", 20, 7000*ms, 8000*ms)) }
		longestLease   = func(h *history.History) { h.Timing.TTL = history.MaxTTL }
	)
	for name, c := range map[string]struct {
		changes []change
		ending  string // empty for no advice
	}{
		"a stall without a failure": {[]change{stalled}, ""},
		"an idle machine":           {[]change{stuck, stall(49 * time.Millisecond)}, ""},
		"a stall outside the round": {[]change{stuck, stalledEarlier}, ""},
		"a node that spins":         {[]change{stuck, spinning}, ""},
		"a panic":                   {[]change{stuck, panicked, stalled}, ""},
		"a duplicate":               {[]change{duplicate, stalled}, ""},
		"a short stall":             {[]change{stuck, stalled}, "--ttl 3s"},
		"a long stall":              {[]change{stuck, stall(790 * time.Millisecond)}, "--ttl 8s"},
		"a suspended machine":       {[]change{stuck, stall(time.Hour)}, "--ttl 60s"},
		"the longest lease":         {[]change{stuck, stall(time.Hour), longestLease}, "on an idle machine"},
		"a duplicate and a timeout": {[]change{stuck, duplicate, stalled}, "does not explain the violations of I3a."},
	} {
		h := good()
		for _, apply := range c.changes {
			apply(h)
		}
		report := All(h)
		got := FindOverload(h, report, nil).Advice()
		if !strings.HasSuffix(got, c.ending) || c.ending == "" && got != "" {
			t.Errorf("%s: got %q, want the ending %q\n%s", name, got, c.ending, report)
		}
	}
}

func TestStallExplainsNothingInAnotherCluster(t *testing.T) {
	var sum Overload
	for _, stall := range []time.Duration{0, time.Second} {
		h := good()
		h.Rounds[0].Converged, h.Rounds[0].Stalled = 0, stall
		sum = sum.Add(FindOverload(h, All(h), nil))
	}
	if got := sum.Advice(); !strings.Contains(got, "does not explain the violations of I4") {
		t.Error(got)
	}
}
