package page

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/test/jepsen-lite/check"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// twice is the history of a program whose guardian does not stop its commands in time: two children ran twice.
func twice(t *testing.T) *history.History {
	t.Helper()
	h, err := history.Load("testdata/twice")
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func written(t *testing.T, h *history.History, report check.Report) string {
	t.Helper()
	r := &Run{Again: h.Rerun}
	r.Add("a cluster", h, report, nil, "")
	var b strings.Builder
	if err := r.Write(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestViolationsAreMarkedAndExplained(t *testing.T) {
	h := twice(t)
	html := written(t, h, check.All(h))
	for _, want := range []string{
		"✗ Found 6 violations", "Two copies of a child ran at the same time", "pool/w3 incarnation 1099511627789", "--seed=3001066189",
		`class="life wrong"`, ">1–3</text>", "<b>pause-follower</b>", "n3 is down, paused or partitioned",
	} {
		if !strings.Contains(html, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	for _, never := range []string{"<script", "<link", "src=", "@import", "https:"} {
		if strings.Contains(html, never) {
			t.Errorf("the page contains %q, but must be self-contained", never)
		}
	}
}

func TestVerdictClaimsOnlyWhatWasChecked(t *testing.T) {
	html := written(t, twice(t), check.Report{{Invariant: "I1", About: "nothing is lost", Checked: 1234}})
	if !strings.Contains(html, "; 1 of ") || !strings.Contains(html, "not exercised") {
		t.Error("the report does not mention the invariants that were not exercised")
	}
	if !strings.Contains(html, "✓ No violations found") || !strings.Contains(html, "1,234") || strings.Contains(html, `class="life wrong"`) {
		t.Error(html)
	}
}

func TestTextIsEscaped(t *testing.T) {
	const name = `<img src=x onerror=alert(1)>"'`
	h := twice(t)
	for i := range h.Lives {
		h.Lives[i].Child = name
	}
	h.Nodes = append(h.Nodes, name)
	h.Actions = append(h.Actions, history.Action{Node: name, What: history.Started})
	h.Rounds[0].Trouble = name
	h.Trouble = []string{name}
	if html := written(t, h, check.All(h)); strings.Contains(html, "<img") || strings.Count(html, "&lt;img src=x") < 10 {
		t.Error("a name was not escaped")
	}
}

func TestEmptyRunFails(t *testing.T) {
	if r := (&Run{}); r.OK() || r.Verdict() != "Inconclusive: 0 faults, 0 checks" {
		t.Error(r.Verdict())
	}
}
