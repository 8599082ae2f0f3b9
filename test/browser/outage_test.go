//go:build integration

package browser

import (
	"strings"
	"testing"
)

func TestDisconnectedChildAndQuorumLoss(t *testing.T) {
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "db", "on_disconnect": "keep",
		"selector": {"node": "n3", "fallback": "least_loaded"}, "command": "/bin/sleep", "args": ["1000"]}]}`)
	b := open(t, c.page("n1"))
	b.sees("h1", "Cluster is healthy")
	if err := c.Node("n3").Pause(); err != nil {
		t.Fatal(err)
	}
	b.sees("[aria-label=Problems]", "Node n3 is down")
	b.sees(".problem.error", "app/db is disconnected db may still be running on n3") // the title is not repeated
	b.sees(".problem.error code", "supnode nodes release n3")
	b.sees(".summary", "0/1 children ready")
	b.visit("supervisor/app")
	b.sees(".status-line + .problems", "app/db is disconnected")
	if text := eval[string](b, `document.querySelector(".problems").innerText`); strings.Contains(text, "`") || strings.Contains(text, "Node n3") {
		t.Errorf("the app's problems have a backtick, or include that of a node:\n%s", text)
	}
	b.visit("node/n3")
	b.confirm("Release", "n3 released")
	b.visit("")
	b.sees(".summary", "1/1 children ready")

	for _, name := range []string{"n2", "n3"} {
		if err := c.Node(name).Kill(); err != nil {
			t.Fatal(err)
		}
	}
	b.sees(".problem", "n1 cannot reach a leader")
	for _, route := range []string{"children", "supervisor/app", "child/app/db", "node/n2", ""} {
		b.visit(route)
		b.sees("main", "unknown")
		if eval[bool](b, `document.querySelector(".state.ok, .chip.ok, .length.on, .actions button:enabled") !== null`) {
			t.Errorf("%q shows something as healthy or offers an action without quorum", route)
		}
	}
}
