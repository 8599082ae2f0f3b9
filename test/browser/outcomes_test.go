//go:build integration

package browser

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

func TestStoppedSetIsStarted(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", webApp("2", "v1"))
	c.CLI("stop", "app/web")
	b := open(t, c.page("n1")+"#/supervisor/app")
	b.press("Restart")
	b.press("Restart")
	b.sees("dialog", "Nothing was restarted")
	b.press("Close")
	b.lacks("main", "succeeded")
	b.confirm("Start", "app/web: 2 started")
	b.sees(".status-line", "2/2 ready")
}

func TestFailedDeployShowsItsCauseAndRollsBack(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	const script = `[ $RELEASE$SUPNODE_CHILD != v2web.2 ] || { echo "no such table: orders"; exit 3; }; exec sleep 1000`
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "web", "count": 2, "command": "/bin/sh", "args": ["-c", `+quote(script)+`],
		"env": {"RELEASE": "v1"}, "ready": {"after": "1s"}, "update": {"max_parallel": 1}}]}`)
	b := open(t, c.page("n1")+"#/apply/app")
	b.edit("RELEASE: v1", "RELEASE: v2")
	b.press("Apply")
	b.sees("[role=alert]", "exit status 3")
	b.press("app")
	b.press("Discard changes")
	b.sees(".rollout", "Rollout failed")
	b.sees(".rollout", "app/web.2 on n1 crashed")
	b.sees(".rollout pre", "no such table: orders")
	b.press("Roll back")
	b.sees("dialog", "Restart web.1")
	b.press("Cancel")

	b.scale("3")
	b.sees("dialog", "Start web.3")
	b.lacks("dialog", "Restart")
	b.press("Scale")
	b.sees(".rollout", "Rollout incomplete")
	b.lacks("main", "succeeded")
	b.confirm("Roll back", "app rolled back to revision 1")
	b.sees(".rollout", "Rollout succeeded")
}

func TestFailedFirstApplyLeadsOn(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	b := open(t, c.page("n1")+"#/apply")
	manifest := `{"name": "app", "children": [{"id": "web", "command": "/bin/sh", "args": ["-c", ` + quote(fails) + `], "ready": {"after": "20s"}}]}`
	b.fill("#manifest", manifest)
	b.press("Preview changes")
	b.press("Apply")
	b.press("Logs")
	b.sees(".log", "web | cannot reach smtp.example.com")
	b.press("app")
	b.sees(".status-line", "its first apply failed")
	b.press("Edit")
	if got := b.manifest(); got != manifest {
		t.Errorf("the editor has %q, want the text that failed", got)
	}

	other := open(t, c.page("n1"))
	other.until("to open the problem", `((e) => e && (e.click(), true))(document.querySelector(".problem .what"))`)
	other.press("Edit")
	other.sees("[role=alert]", "The cluster has no manifest of app. Open your file")
	other.press("app")
	other.confirm("Remove", "app removed")
	other.sees("h1", "Supervisor app not found")
}

func TestRefusalOffersItsOption(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "db", "command": "/bin/sleep", "args": ["1000"], "volumes": ["first"]}]}`)
	b := open(t, c.page("n1")+"#/apply/app")
	b.edit("first", "second")
	b.sees("[role=alert]", "select “Allow data loss”")
	b.lacks("[role=alert]", "--")
	b.press("Allow data loss")
	b.press("Apply")
	b.sees("#toast", "Applied app")

	b.visit("history/app?sort=revision")
	b.press("Roll back")
	b.sees("dialog [role=alert]", "select “Allow data loss”")
	b.lacks("dialog", "--")
	b.press("Allow data loss")
	b.press("Roll back")
	b.sees("#toast", "app rolled back to revision 1")
}

func TestExpiredTokenAndViewer(t *testing.T) {
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "web", "command": "/bin/sh", "args": ["-c", "exec sleep 1000 # hunter2"],
		"env": {"PASSWORD": "hunter2"}, "files": {"config": {"content": "hunter2"}}}]}`)
	const admin = "the-secret-of-the-admin"
	c.Write("tokens.yaml", fmt.Sprintf("[{name: root, role: admin, sha256: %x}]", sha256.Sum256([]byte(admin))))
	c.Terminate("n1")
	c.Must(c.Node("n1").Configure("admin: {tokens_file: " + c.Path("tokens.yaml") + "}"))
	c.StartNodes("n1")
	c.Run("supnode token import tokens.yaml --token " + admin)
	create := func(flags string) string {
		return strings.TrimSpace(c.Run("supnode token create --token " + admin + " " + flags + " 2> /dev/null"))
	}
	viewer, brief := create("wall --role viewer"), create("brief --role viewer --expires 1s")
	b := open(t, c.page("n1")+"#/child/app/web")
	enter := func(token string) {
		b.sees("h1", "Log in")
		b.do(chromedp.SendKeys(chromedp.CSS("#token"), token+kb.Enter))
	}
	enter(brief)
	b.sees("[role=alert]", `The token "brief" expired on `)
	enter(viewer)
	b.sees("main", "Files config")
	b.sees("main pre", "[redacted]")
	b.lacks("body", "hunter2")
}
