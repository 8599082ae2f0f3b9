//go:build integration

package browser

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestChildAndNodeActions(t *testing.T) {
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "pool", "selector": "round_robin", "children": [`+command("a", works)+`, `+command("b", works)+`, `+command("c", works)+`]}`)
	b := open(t, c.page("n1"))
	b.sees("h1", "Cluster is healthy")

	// Keyboard search finds a child, and the restart dialog describes its effects.
	b.keys("/")
	b.until("the search to have the focus", `document.activeElement.closest("#find") !== null`)
	b.keys("pool/b" + kb.Enter)
	b.sees("h1", "b")
	b.sees(".log", "ready to work")
	b.press("Restart")
	b.sees("dialog", "Siblings are not affected")
	b.until("Cancel to have the focus", `document.activeElement.textContent === "Cancel"`)
	b.press("Restart")
	b.sees("#toast", "pool/b is running on n")
	b.sees(".runs", "stopped: restart requested")

	// A manually stopped child stays stopped and is not shown as a problem.
	b.press("Stop")
	b.sees("dialog", "Nothing is deleted")
	b.press("Stop")
	b.sees(".status-line", "stopped")
	b.press("Overview")
	b.sees(".summary", "Cluster is healthy 3/3 nodes up, 2/2 children ready, 1 stopped")
	b.sees("main", "Recent restarts")
	b.do(chromedp.Evaluate[chromedp.Void](`location.hash = "#/child/pool/b"`))
	b.press("Start")
	b.press("Start")
	b.sees("#toast", "pool/b is running")

	// A drain empties the node, and a rebalance refills it.
	b.do(chromedp.Evaluate[chromedp.Void](`location.hash = "#/node/n2"`))
	b.press("Drain")
	b.sees("dialog", "n2 accepts no children until it is undrained")
	b.press("Drain")
	b.sees(".status-line", "drained")
	b.sees(".facts", "0 children")
	b.press("Undrain")
	b.press("Undrain")
	b.sees("#toast", "n2 accepts children again")
	b.press("Overview")
	b.press("Rebalance")
	b.sees("dialog", "1 child would move:")
	b.press("Rebalance")
	b.until("a child on every node", `document.querySelectorAll(".node-card .chips").length === 3`)
}

// single is a node with tokens in this process.
func single(t *testing.T, tokens ...admin.Token) (url string, live *admin.Tokens) {
	t.Helper()
	url, live, _ = singleAt(t, machine.Addr(), "pool", tokens...)
	return url, live
}

// singleAt starts a one-node cluster with its dashboard at an address. It stops when end is called
// or the test ends.
func singleAt(t *testing.T, at, supervisor string, tokens ...admin.Token) (url string, live *admin.Tokens, end func()) {
	t.Helper()
	needBrowser(t)
	addr, log := machine.Addr(), hclog.NewNullLogger()
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	n, err := node.Start(ctx, node.Config{Name: "n1", DataDir: t.TempDir(), Servers: []node.Server{{Name: "n1", Addr: addr}}, Version: "test", RPC: node.RPCConfig{Listen: addr}})
	if err != nil {
		t.Fatal(err)
	}
	server, err := admin.Listen(at, "", "", log)
	if err != nil {
		t.Fatal(err)
	}
	live = admin.NewTokens(tokens)
	handler, err := admin.New(n, admin.Options{Live: live, Server: server})
	if err != nil {
		t.Fatal(err)
	}
	server.Handle(handler)
	served := make(chan error, 1)
	go func() { served <- server.Serve() }()
	end = sync.OnceFunc(func() {
		for _, err := range []error{server.Close(0), <-served, n.Close()} {
			if err != nil {
				t.Error(err)
			}
		}
	})
	t.Cleanup(end)
	if _, err := n.StartSupervisor(ctx, sup.Spec{Name: sup.Name(supervisor)}); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("http://%s/", server.Addr()), live, end
}

func TestLoginRolesAndLogout(t *testing.T) {
	t.Parallel()
	viewer, operator := admin.NewToken("wall", admin.Viewer, "v-secret"), admin.NewToken("ops", admin.Operator, "o-secret")
	url, tokens := single(t, viewer, operator)
	b := open(t, url+"#/supervisor/pool")
	enter := func(text string) {
		t.Helper()
		b.sees("main", "Token")
		b.do(chromedp.SendKeys(chromedp.CSS("#token"), text+kb.Enter))
	}
	b.sees("main", "supnode token create")
	enter("wrong")
	b.sees("main", "The token is invalid or has been revoked")
	enter("v-secret")
	b.sees("h1", "pool")
	b.sees(".facts", "one_for_one")
	if b.has("Stop") || b.has("Edit") {
		t.Error("a viewer is offered an operator's action")
	}
	b.press("Log out")
	b.sees("h1", "Log in")
	b.press("Search\n/")
	b.sees("#find", "Overview")
	if page := eval[string](b, `document.documentElement.textContent`); strings.Contains(page, "pool") || strings.Contains(page, "n1") {
		t.Errorf("cluster data remains after logout: %s", page)
	}
	b.keys(kb.Escape)
	enter("o-secret")
	b.sees("h1", "pool")
	b.until("the action to be offered to an operator", `[...document.querySelectorAll("button")].some(e => e.innerText === "Stop")`)
	if left := eval[string](b, `location.href + document.cookie + JSON.stringify(localStorage)`); strings.Contains(left, "secret") {
		t.Errorf("the token is in %s", left)
	}
	b.press("Stop")
	b.sees("dialog", "Stop pool")
	tokens.Set([]admin.Token{viewer})
	b.sees("main", "The token is invalid or has been revoked")
	b.until("the dialog to close", `document.querySelector("dialog[open]") === null`)
}

// has reports whether a button or link with the given text exists.
func (b *tab) has(text string) bool {
	b.t.Helper()
	return eval[bool](b, fmt.Sprintf(`[...document.querySelectorAll("button, a")].some(e => e.checkVisibility() && e.innerText === %s)`, quote(text)))
}

func TestCrossOriginRequestsAreRejected(t *testing.T) {
	t.Parallel()
	url, _ := single(t)
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<title>other</title>") }))
	defer other.Close()
	b := open(t, other.URL)
	tries := eval[string](b, `(async () => {
		const url = `+quote(url)+`, manifest = JSON.stringify({ name: "taken" }), said = [];
		const attempt = async (path, how) => said.push(await fetch(url + path, how).then((r) => r.text(), () => "refused"));
		await attempt("v1/supervisors");
		await attempt("v1/supervisors", { method: "POST", body: manifest, headers: { "Content-Type": "application/json" } });
		await attempt("v1/supervisors", { method: "POST", body: manifest, mode: "no-cors" });
		await attempt("v1/supervisors/pool", { method: "DELETE" });
		await attempt("v1/nodes/n1/drain", { method: "POST", mode: "no-cors" });
		return said.join("|");
	})()`)
	if tries != "refused|refused||refused|" { // a no-cors response is opaque
		t.Errorf("a cross-origin page received %q", tries)
	}
	b = open(t, url)
	b.sees("[aria-label=Apps]", "pool")
	b.sees("h1", "Cluster is healthy")
	if b.has("taken") {
		t.Error("a cross-origin page started a supervisor")
	}
}

func TestFailoverSummary(t *testing.T) {
	t.Parallel()
	url, _ := single(t)
	b := open(t, url)
	b.sees("h1", "Cluster is healthy")
	tell := func(events string) {
		t.Helper()
		b.do(chromedp.Evaluate[chromedp.Void](`import("/ui/store.js").then(({ store, notify }) => {
			store.session.abort();
			store.events = [`+events+`].map((e, i) => ({ id: i + 1, time: new Date(1e12 + 300 * i).toISOString(), supervisor: "pool", child: "a", ...e }));
			notify();
		})`, chromedp.EvalAwaitPromise))
	}
	const (
		starts = `{ type: "child_started", node: "n1", incarnation: 1 }`
		lost   = `{ type: "node_failure_detected", child: undefined, node: "n1", affected_children: [{ supervisor: "pool", child: "a" }] }`
		ends   = `{ type: "child_stopped", node: "n1", incarnation: 1, reason: "node_down" }`
		again  = `{ type: "child_restarted", node: "n2", incarnation: 2, attempt: 1 }`
	)
	tell(starts + "," + lost + "," + ends + "," + again)
	b.sees(".lost-nodes", "Slowest recovery: 0.6 s after detection. No duplicates recorded in 2 starts.")
	tell(starts + "," + lost + "," + again)
	b.sees(".lost-nodes", "1 duplicate recorded!")

	// The child may have stopped in a gap, and one that no longer exists is not waiting for a restart.
	for _, events := range []string{starts + "," + lost + `, { ...` + again + `, id: 9 }`, starts + "," + lost + "," + ends} {
		tell(events)
		b.until("no alarm", `/^1 node failure since [^.]*\. No duplicates/.test(document.querySelector(".lost-nodes").innerText)`)
	}
}

// The status is read before the nodes, so it can name a leader that has gone down since.
func TestDownNodeIsNotLabeledLeader(t *testing.T) {
	t.Parallel()
	url, _ := single(t)
	b := open(t, url)
	b.sees(".node-card", "leader")
	b.do(chromedp.Evaluate[chromedp.Void](`import("/ui/store.js").then(({ store, notify }) => {
		store.session.abort();
		const nodes = new Map([["n1", { ...store.nodes.get("n1"), status: "down" }]]);
		Object.defineProperties(store, { nodes: { get: () => nodes, set() {} }, connection: { get: () => "live", set() {} } });
		notify();
	})`, chromedp.EvalAwaitPromise))
	b.sees(".node-card.down", "n1")
	if eval[bool](b, `document.querySelector(".node-card.down").innerText.includes("leader")`) {
		t.Error("a node that is down is labeled as the leader")
	}
}

func TestCrashLoopStatusDoesNotFlap(t *testing.T) {
	t.Parallel()
	url, _ := single(t)
	b := open(t, url)
	b.sees("h1", "Cluster is healthy")
	for status, want := range map[string]string{"running": "crashing", "restarting": "crashing", "backoff": "crashing", "exited": "failed", "stopped": "stopped"} {
		got := eval[string](b, `Promise.all([import("/ui/health.js"), import("/ui/store.js")]).then(([{ statusOf }, { store }]) => {
			const time = new Date().toISOString();
			store.problems = [{ kind: "crash_loop", severity: "warning", supervisor: "pool", subject: "pool/a", title: "", detail: "" }];
			return statusOf({ supervisor: "pool", id: "a", status: "`+status+`", last_exit: { reason: "error", at: time } }).label;
		})`)
		if got != want {
			t.Errorf("%s is shown as %q, want %q", status, got, want)
		}
	}
}

func TestAnotherClusterAtSameAddress(t *testing.T) {
	at := machine.Addr()
	url, _, end := singleAt(t, at, "previous")
	b := open(t, url)
	b.sees("[aria-label=Apps]", "previous")
	b.sees("h1", "Cluster is healthy") // the page has received all events
	end()
	b.sees("h1", "n1 is unreachable")
	singleAt(t, at, "present")
	b.sees("[aria-label=Apps]", "present")
	b.sees(".recent", "Supervisor present started")
	if b.has("previous") {
		t.Error("the page still shows the previous cluster")
	}
}

func TestSchedulePages(t *testing.T) {
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "jobs", "children": [{"id": "backup", "command": "/bin/false", "schedule": {"cron": "0 0 29 2 *"}}]}`)
	b := open(t, c.page("n1"))
	b.sees("h1", "Cluster is healthy")
	b.press("Schedules")
	b.sees(".grid", "0 0 29 2 * (UTC)")
	b.press("jobs/backup")
	b.confirm("Run", "Started a run")
	b.sees(".grid", "(manual) failed exit status 1")
	b.sees(".status-line", "job failed")
	b.press("Output")
	b.sees(".log", "attempt 1 on node n1 ended: exit status 1")
	b.confirm("Pause", "paused")
	b.sees(".facts", "Next run paused")
	b.confirm("Resume", "resumed")
	b.press("Overview")
	b.sees("h1", "Job jobs/backup has failed")
}
