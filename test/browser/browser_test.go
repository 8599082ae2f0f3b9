//go:build integration

package browser

import (
	"context"
	"encoding/json"
	"os"
	"testing"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// asSupnode makes this test binary a supnode whose nodes can run the behavior idle.
const asSupnode = "SUPNODE_TEST_AS_SUPNODE"

func TestMain(m *testing.M) {
	supnode.Guard()
	if os.Getenv(asSupnode) != "" {
		supnode.Main(actor.New("idle", func(*actor.Context, struct{}) (struct{}, error) { return struct{}{}, nil }))
	}
	os.Setenv(asSupnode, "1") // for the processes of clusters
	machine.Parallel = 3      // tests that need the keyboard focus or measure frames run alone
	os.Exit(harness.Main(m))
}

// testCluster is a cluster whose nodes can run the behavior idle.
type testCluster struct{ *harness.Cluster }

func start(t *testing.T) *testCluster { return startNodes(t, 3) }

// self returns the path of this test binary, which its nodes run.
func self(t *testing.T) string {
	path, err := os.Executable()
	expect.NoError(t, err)
	return path
}

func startNodes(t *testing.T, nodes int) *testCluster {
	t.Helper()
	needBrowser(t)
	var c *harness.Cluster
	dir := t.TempDir()
	t.Cleanup(func() { // after the nodes have exited
		if c == nil {
			return
		}
		if trouble, err := c.Trouble(); err != nil || len(trouble) > 0 {
			t.Error(trouble, err)
		}
	})
	c = harness.Start(t, harness.Config{Binary: self(t), Dir: dir, Nodes: nodes, Uploads: true, Volumes: true})
	return &testCluster{c}
}

// page is the address of a node's dashboard.
func (c *testCluster) page(node string) string { return "http://" + c.Node(node).Admin + "/" }

// ask makes a request that must succeed; body is JSON.
func (c *testCluster) ask(method, path, body string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), await.Timeout)
	defer cancel()
	var sent any
	if body != "" {
		sent = json.RawMessage(body)
	}
	if _, err := c.API.Do(ctx, method, path, nil, sent, nil, ""); err != nil {
		c.Fatalf("%s %s: %v", method, path, err)
	}
}

// command is a child that runs a shell script.
func command(id, script string) string {
	text, _ := json.Marshal(script)
	return `{"id": "` + id + `", "behavior": "exec", "args": [{"command": "/bin/sh", "args": ["-c", ` + string(text) + `]}]}`
}

const (
	works = `echo "ready to work"; exec sleep 1000`
	fails = `echo "cannot reach smtp.example.com:25: <b>refused</b>" >&2; exit 1`
)

func TestOverviewShowsCrashLoop(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "selector": "round_robin", "restart_intensity": {"max_restarts": 3, "within": "1m", "exceeded": "wait"},
		"children": [`+command("web-1", works)+`, `+command("web-2", works)+`]}`)
	b := open(t, c.page("n1"))
	b.sees("h1", "Cluster is healthy")
	b.sees(".summary", "3/3 nodes up, 2/2 children ready")

	c.ask("POST", "/v1/supervisors/shop/children", command("mail", fails))
	b.sees(".problem", "mail is in a crash loop")
	b.sees("h1", "shop/mail is down")
	b.sees(".problem", "on n")
	b.sees(".problem .why", "exit status 1. Last output: cannot reach smtp.example.com:25: <b>refused</b>")
	b.sees("[aria-label=Apps] tr", "2/3 ready")
	b.sees(".intensity.full", "3/3")
	b.sees(".recent li", "crashed on n")
	b.sees(".recent li", "exit status 1, 2 times since ") // of four crashes, those on one node share a line
	b.until("the tab's title to show the problem", `document.title.includes("shop/mail is down") && document.getElementById("icon").dataset.level === "error"`)

	// One click opens the child, and another removes it.
	b.press("shop/mail is down")
	b.sees(".log", "cannot reach smtp.example.com:25: <b>refused</b>")
	b.press("Remove")
	b.sees("dialog", "its spec, names and checkpoint are deleted")
	b.press("Remove")
	b.sees("h1", "mail has ended")
	b.press("Overview")
	b.sees("h1", "Cluster is healthy")
}

func TestFailedSupervisorShowsCause(t *testing.T) {
	t.Parallel()
	c := start(t)
	b := open(t, c.page("n1"))
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "restart_intensity": {"max_restarts": 1, "within": "1m"}, "children": [`+command("web", works)+`, `+command("mail", "sleep 0.5; "+fails)+`]}`)
	b.sees("h1", "shop is down")
	b.sees(".problem .why", "More than 1 restart in 1 min")
	b.sees(".problem .why", "shop/mail crashed: exit status 1. Last output: cannot reach smtp.example.com:25: <b>refused</b>")
	b.press("shop is down")
	b.press("Edit")
	b.sees("main", "shop is stopped. Applying starts it without its added children")
	b.press("Overview")
	b.press("shop/mail")
	b.sees("h1", "mail has ended")
	b.sees(".log", "cannot reach smtp.example.com:25")
	b.sees(".runs", "crashed: exit status 1")

	b.press("shop")
	b.press("Logs")
	b.sees(".log", "mail | cannot reach smtp.example.com:25")
	b.press("shop")
	b.confirm("Remove", "shop removed")
	b.sees("h1", "Supervisor shop not found")
}

func TestNodeFailureAndRecovery(t *testing.T) {
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "pool", "selector": "round_robin", "children": [`+command("a", works)+`, `+command("b", works)+`, `+command("c", works)+`]}`)
	b, own := open(t, c.page("n1")), open(t, c.page("n3"))
	for _, tab := range []*tab{b, own} {
		tab.sees("h1", "Cluster is healthy")
		tab.until("a child on n3", `document.querySelector('.node-card:nth-child(3) .chip') !== null`)
	}
	if err := c.Node("n3").Kill(); err != nil {
		t.Fatal(err)
	}
	b.sees("h1", "Node n3 is down")
	b.sees(".problem .since", "since ")
	b.sees(".node-card.down", "n3 down since ")
	b.until("all children on the others", `document.querySelectorAll('.node-card:not(.down) .chip.ok').length === 3 && !document.querySelector('.node-card.down .chip')`)
	b.sees(".recent", "Node n3 failed with 1 child")
	b.press("Servers")
	b.sees(".grid td", "unhealthy")
	b.sees("main", "The next server failure loses quorum")
	b.press("Replace")
	b.sees("dialog", "with an empty data_dir first")
	b.press("Cancel")
	b.press("Overview")
	own.sees("#note", "The data below may be stale (last updated ")
	own.sees("#note a", "n1") // links to other nodes
	own.sees("h1", "n3 is unreachable")

	if err := c.Node("n3").Start(); err != nil {
		t.Fatal(err)
	}
	b.sees("h1", "Cluster is healthy")
	b.sees(".recent", "Node n3 joined")
	own.until("the page to reconnect", `document.getElementById("note").innerText === "" && document.querySelector("h1").innerText === "Cluster is healthy"`)
	own.sees(".recent", "Node n3 failed with 1 child") // the events that it missed

	// A machine that hangs keeps its connections.
	if err := c.Node("n3").Pause(); err != nil {
		t.Fatal(err)
	}
	own.sees("h1", "n3 is unreachable")
	if err := c.Node("n3").Resume(); err != nil {
		t.Fatal(err)
	}
	own.sees("h1", "Cluster is healthy")
}
