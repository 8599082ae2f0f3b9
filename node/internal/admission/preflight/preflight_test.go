package preflight

import (
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// The nodes' preflight results decide whether a change is rejected or gets a warning.
func TestPreflightVerdicts(t *testing.T) {
	t.Parallel()
	start := func(behavior string, nodes ...sup.NodeName) fsm.Start {
		st := fsm.Start{Key: sup.Key{Supervisor: "pool", Child: "w1"}, Spec: &sup.ChildSpec{ID: "w1", Behavior: behavior}}
		for _, node := range nodes {
			st.Nodes = append(st.Nodes, &fsm.Node{Name: node})
		}
		return st
	}
	without := func(st fsm.Start, waits bool, reasons ...string) fsm.Start {
		for i, r := range reasons {
			st.Why = append(st.Why, sup.NodeReason{Node: sup.NodeName("n" + string(rune('1'+i))), Reason: r})
		}
		st.Waits = waits
		return st
	}
	unknown := start("Exec")
	unknown.NoBehavior = true
	for name, c := range map[string]struct {
		start   fsm.Start
		replies map[sup.NodeName]string
		code    sup.Code
		words   string
	}{
		"all can":                   {start("exec", "n1", "n2"), map[sup.NodeName]string{"n1": "", "n2": ""}, "", ""},
		"none can":                  {start("exec", "n1", "n2"), map[sup.NodeName]string{"n1": "it is not there", "n2": "it is not there"}, sup.CodeNoAvailableNode, "child pool/w1 cannot start: each of n1, n2 reports: it is not there"},
		"one can":                   {start("exec", "n1", "n2"), map[sup.NodeName]string{"n1": "", "n2": "it is not there"}, "", "cannot start on every eligible node: n2: it is not there"},
		"no node responds":          {start("exec", "n1", "n2"), nil, "", "whether child pool/w1 can start: n1, n2 did not answer"},
		"one node does not respond": {start("exec", "n1", "n2"), map[sup.NodeName]string{"n1": "it is not there"}, "", "n2 did not answer within 1s; n1: it is not there"},
		"no behavior":               {unknown, nil, sup.CodeBehaviorNotFound, `no node has behavior "Exec": the behavior for commands is "exec", in lowercase`},
		"no node":                   {without(start("exec"), false, "down", "draining"), nil, sup.CodeNoAvailableNode, "no node can take child pool/w1: n1: down; n2: draining"},
		"already pending":           {without(start("exec"), true, "down"), nil, "", "n1: down; it will remain pending"},
		"a Go behavior":             {start("worker", "n1"), nil, "", ""},
	} {
		p, warning := evaluate(c.start, func(node sup.NodeName) (string, bool) { why, known := c.replies[node]; return why, known })
		code, words := sup.Code(""), warning
		if p != nil {
			code, words = p.Code, p.Detail
		}
		if code != c.code || !strings.Contains(words, c.words) || c.words == "" && words != "" {
			t.Errorf("%s: %s %q, want %s %q", name, code, words, c.code, c.words)
		}
	}
}

func TestSharedReasonAboutThisNodeIsAttributedToEach(t *testing.T) {
	t.Parallel()
	const shared = "this node does not run uploaded files"
	got := FormatReasons([]sup.NodeReason{{Node: "n1", Reason: shared}, {Node: "n2", Reason: shared}, {Node: "n3", Reason: "this node is full"}})
	if want := "each of n1, n2 reports: " + shared + "; n3: this node is full"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestStopThatANodeWouldCutShortIsWarnedOf(t *testing.T) {
	t.Parallel()
	limits := map[sup.NodeName]time.Duration{"n1": time.Minute, "n2": 3 * time.Second}
	for timeout, warns := range map[sup.Duration]bool{3e9: false, sup.DefaultShutdownTimeout: false, 20e9: true, sup.Infinity: true} {
		st := fsm.Start{Spec: &sup.ChildSpec{ShutdownTimeout: &timeout}, Nodes: []*fsm.Node{{Name: "older"}, {Name: "n2"}, {Name: "n1"}}}
		if got := stopWarning([]fsm.Start{st}, limits); strings.Contains(got, "n2 kills its children after 3s") != warns {
			t.Errorf("shutdown_timeout %s: %q", timeout, got)
		}
	}
}

func TestRaisedNodeTimeoutDoesNotShortenFinalSave(t *testing.T) {
	for setting, want := range map[time.Duration]time.Duration{10e9: 10e9, 30e9: 90e9, 45e9: 90e9, 120e9: 120e9} {
		if got := setting + VolumeGrace(setting); got != want {
			t.Errorf("with %s, the node waits for %s, want %s", setting, got, want)
		}
	}
}
