//go:build integration

package browser

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
)

func TestLimitedTokenSeesOnlyItsAppsAndActions(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	const admin = "the-secret-of-the-admin"
	// The token can only read an app whose commands have no account of their own. Those that have one need root to start.
	c.ask("PUT", "/v1/supervisors/locked", `{"name": "locked",
		"children": [{"id": "web", "count": 2, "command": "/bin/sh", "args": ["-c", `+quote(works)+`]}]}`)
	c.ask("PUT", "/v1/supervisors/app", `{"name": "app",
		"children": [{"id": "web", "count": 0, "user": "auto", "command": "/bin/sleep", "args": ["1000"]}]}`)
	// More than a page of events follows those of the token's app.
	c.ask("PUT", "/v1/supervisors/foreign", `{"name": "foreign", "children": [{"id": "w", "count": 2200, "behavior": "idle"}]}`)
	c.Write("tokens.yaml", fmt.Sprintf("[{name: root, role: admin, sha256: %x}]", sha256.Sum256([]byte(admin))))
	c.Terminate("n1")
	c.Must(c.Node("n1").Configure("admin: {tokens_file: " + c.Path("tokens.yaml") + "}"))
	c.StartNodes("n1")
	c.Run("supnode token import tokens.yaml --token " + admin)
	logIn := func(flags string) *tab {
		token := strings.TrimSpace(c.Run("supnode token create --token " + admin + " " + flags + " --app app --app locked 2> /dev/null"))
		b := openAs(t, c.page("n1"), token)
		b.sees("[aria-label=Apps]", "2/2 ready")
		return b
	}

	b := logIn("ci --role operator")
	eval[int](b, `performance.clearResourceTimings(), performance.setResourceTimingBufferSize(1e5), 0`)
	b.lacks("nav", "Servers")
	b.lacks("nav", "Bundles")
	routes := eval[[]string](b, `[...document.querySelectorAll("nav a")].map((a) => a.hash.slice(2)).filter(Boolean)`)
	for _, route := range append(routes,
		"node/n1", "child/locked/web.1", "logs/locked", "history/app", "apply/app", "servers", "", "supervisor/app") {
		b.visit(route)
		b.polls(1, "a page without other apps or refusals",
			`!/foreign|2,20\d|Drain|Rebalance/.test(document.body.innerText) && !document.querySelector("[role=alert]")`)
	}
	const refusals = `performance.getEntriesByType("resource").filter((r) => r.responseStatus === 403).map((r) => r.name)`
	if refused := eval[[]string](b, refusals); len(refused) > 0 {
		t.Errorf("these requests were refused: %q", refused)
	}
	b.confirm("Stop", "app stopped")
	b.visit("supervisor/locked")
	b.sees("main", "Your token can only read this app")
	if b.has("Edit") || b.has("Scale") || b.has("Stop") || b.has("Restart") {
		t.Error("the page offers to change a locked app")
	}
	b.visit("events?q=supervisor")
	b.sees(".rows", "Supervisor app started")
	b.sees("main", "No older events")

	for flags, readsLogs := range map[string]bool{"wall --role viewer": false, "dev --role viewer --logs": true} {
		b := logIn(flags)
		for _, app := range []string{"app", "locked"} {
			b.visit("supervisor/" + app)
			if b.has("Logs") != readsLogs || b.has("Edit") || b.has("Resume") || b.has("Stop") {
				t.Errorf("the token %s is offered the wrong actions for %s", flags, app)
			}
		}
		if readsLogs {
			b.press("Logs")
			b.sees(".log", "ready to work")
		}
	}
}
