//go:build integration

package browser

import (
	"fmt"
	"net/http"
	"os/exec"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// polls waits until the page has read the node's status several more times, and fails if an expression is false meanwhile.
func (b *tab) polls(n int, what, holds string) {
	b.t.Helper()
	eval[int](b, `performance.clearResourceTimings(), performance.setResourceTimingBufferSize(1e5), 0`)
	b.until(what, fmt.Sprintf(`(() => {
		if (!(%s)) throw new Error(document.querySelector("main").innerText);
		return performance.getEntriesByType("resource").filter((r) => r.name.includes("v1/status")).length >= %d;
	})()`, holds, n))
}

func TestOpenViewsFollowTheLossOfNodes(t *testing.T) {
	t.Parallel()
	needBrowser(t)
	c := &testCluster{harness.Start(t, harness.Config{Binary: self(t), Dir: t.TempDir(), Nodes: 4, Servers: 3})}
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "on-n3", "behavior": "idle", "selector": {"node": "n3"}}]}`)
	own := open(t, c.page("n3")+"#/servers")
	own.sees(".grid", "up to date")
	var hangs atomic.Bool
	b := open(t, proxied(t, c.page("n1"), func(_ http.ResponseWriter, r *http.Request) bool {
		if hangs.Load() && r.URL.Path == "/v1/problems" {
			<-r.Context().Done()
			return true
		}
		return false
	}))
	b.sees("h1", "Cluster is healthy")
	b.openSearch()
	b.fill("#find input", "n3")
	b.sees("#find", "node, up")
	b.sees("#find", "n3, running")

	c.Kill("n3")
	b.sees("#find", "node, down")
	b.sees("#find", "pending")
	own.sees("#note", "n3 is unreachable")
	own.lacks("main", "up to date")
	own.sees("#note a", "n1")
	own.lacks("#note", "n4") // an agent

	b.press("Close")
	b.visit("child/app/on-n3")
	b.sees("main", "No node can run it: n1: the child is pinned to n3")
	b.lacks("main", "no_available_node")
	b.visit("")

	// The headline does not depend on the list of problems, whose request may wait for a leader.
	hangs.Store(true)
	c.Kill("n2")
	b.sees("h1", "n1 cannot reach a leader")
	hangs.Store(false)
	b.sees(".problem", "n1 cannot reach a leader")
	hangs.Store(true)
	c.StartNodes("n2")
	b.until("the banner to end", `document.getElementById("note").innerText === ""`)
	b.lacks("main", "cannot reach a leader")
}

func TestCrashLoopIsOneProblemAndLeadsBack(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	release := func(script string) string {
		return `{"name": "app", "restart_intensity": {"max_restarts": 1000, "within": "1s", "exceeded": "wait"}, "children": [` +
			command("db", works) + `, {"id": "web", "count": 2, "command": "/bin/sh", "args": ["-c", ` + quote(script) + `]}]}`
	}
	c.ask("PUT", "/v1/supervisors/app", release(works))
	c.ask("PUT", "/v1/supervisors/app", release(`while [ ! -e `+c.Path("crash")+` ]; do sleep 0.1; done; sleep 1; exit 1`))
	b := open(t, c.page("n1")+"#/supervisor/app")
	b.sees(".rollout", "Rollout succeeded")
	b.lacks(".rollout", "Roll back")

	c.Write("crash", "")
	b.visit("")
	b.sees(".problem", "web.1 and 1 other replica are in a crash loop")
	b.sees("h1", "app/web is down")
	b.polls(3, "one card with its host, and counts that agree", `document.querySelectorAll(".problem").length === 1
		&& document.querySelector(".problem").innerText.includes(" on n1 ")
		&& document.querySelector(".summary").innerText.includes("1/3 children ready")`)
	const names = `[...document.querySelectorAll(".rows .row:not(.supervisor) .first")].map((e) => e.innerText).join() === `
	b.visit("children?status=running")
	b.polls(2, "only db to be running", names+`"db"`)
	b.visit("children?status=crashing")
	b.sees(".filters select", "crashing")
	b.polls(2, "both replicas to be crashing", names+`"web.1,web.2"`)

	b.visit("supervisor/app")
	b.sees(".rollout", "has had failures since its rollout finished")
	b.confirm("Roll back", "app rolled back to revision 1")
	b.sees(".status-line", "3/3 ready")
	b.sees(".rollout", "Rollout succeeded")
}

func TestRevertedRolloutOffersNoRollback(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("PUT", "/v1/supervisors/app", webApp("1", "v1"))
	c.Write("app.yaml", `{name: app, children: [{id: web, count: 1, command: /bin/sh, args: [-c, "exit 1"], ready: {after: 20s}}]}`)
	c.Refuses("supnode apply app.yaml")
	b := open(t, c.page("n1")+"#/supervisor/app")
	b.sees(".rollout", "The earlier version still runs")
	if b.has("Roll back") {
		t.Error("the page offers a rollback that would change nothing")
	}
}

func TestDialogsSayWhatHappens(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("PUT", "/v1/supervisors/app", `{"name": "app", "children": [{"id": "web", "count": 1, "behavior": "idle"},
		{"id": "job", "command": "/bin/true", "schedule": {"cron": "0 0 29 2 *"}}]}`)
	b := open(t, c.page("n1")+"#/supervisor/app")
	b.scale("-1")
	b.sees("dialog [role=alert]", "0 or more")
	b.fill("dialog input", "2")
	b.sees("dialog", "Start web.2")
	b.lacks("dialog", "start order")

	c.CLI("nodes", "drain", "n1")
	b.visit("child/app/job")
	b.confirm("Run", "A run of app/job is waiting")
	b.sees("#toast", "no node can run it")
	b.visit("node/n1")
	b.sees("[aria-label='Children that cannot move']", "app/web.1")
	b.lacks("main", "no_available_node")
}

func TestMaintenanceIsShown(t *testing.T) {
	if _, err := exec.LookPath("busybox"); err != nil {
		t.Skip("needs busybox")
	}
	t.Parallel()
	needBrowser(t)
	settings := fmt.Sprintf("routes: {http: %q, https: %q}", machine.Addr(), machine.Addr())
	c := &testCluster{harness.Start(t, harness.Config{Binary: self(t), Dir: t.TempDir(), Nodes: 1, Settings: settings})}
	c.ask("PUT", "/v1/supervisors/shop", `{"name": "shop", "children": [{"id": "web", "route": {"hosts": ["shop.test"], "tls": "off"},
		"command": "/bin/sh", "args": ["-c", "exec busybox httpd -f -p 127.0.0.1:$PORT"]}]}`)
	b := open(t, c.page("n1"))
	b.sees("[aria-label=Apps]", "1/1 ready")
	c.ask("PUT", "/v1/supervisors/shop/maintenance", `{"message": "Back at <b>noon</b>", "allow": ["192.0.2.0/24"]}`)
	b.sees("[aria-label=Apps]", "1/1 ready, in maintenance")
	b.visit("supervisor/shop")
	b.sees(".maintenance", "except those from 192.0.2.0/24, get a notice with status 503: Back at <b>noon</b>")
	b.sees("[aria-label=Routes] .state", "maintenance")
	c.ask("DELETE", "/v1/supervisors/shop/maintenance", "")
	b.until("the notice to end", `!/in maintenance/i.test(document.querySelector("main").innerText)`)
}
