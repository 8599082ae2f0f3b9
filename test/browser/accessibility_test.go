//go:build integration

package browser

import (
	_ "embed"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/chromedp"
	"github.com/supnode/supnode/test/machine"
)

//go:embed testdata/faults.js
var faults string

// axe is Deque's accessibility checker, if installed: npm install -g axe-core.
var axe = sync.OnceValue(func() string {
	root, _ := exec.Command("npm", "root", "-g").Output()
	script, _ := os.ReadFile(filepath.Join(strings.TrimSpace(string(root)), "axe-core", "axe.min.js"))
	return string(script)
})

const axeFaults = `axe.run({ runOnly: ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"] })
	.then(({ violations }) => violations.flatMap((v) => v.nodes.map((n) => "axe: " + v.help + ": " + n.html.slice(0, 200))))`

func TestAccessibility(t *testing.T) {
	c := start(t)
	long := strings.Repeat("W", 60) // must fit a phone
	c.ask("POST", "/v1/supervisors", `{"name": "`+strings.ToLower(long)+`", "children": [{"id": "job", "command": "/bin/true", "schedule": {"cron": "@yearly"}}]}`)
	// Limit the crashes, so that they cannot fill the events page in a slow run.
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "selector": "round_robin", "restart_intensity": {"max_restarts": 3, "within": "1h", "exceeded": "wait"},
		"children": [{"id": "`+long+`", "count": 1, "command": "/bin/sleep", "args": ["1000"]}, `+command("web-1", works)+`, `+command("mail", fails)+`, {"id": "jobs", "supervisor": {"strategy": "rest_for_one", "children": [`+command("queue", works)+`]}}]}`)
	c.ask("PUT", "/v1/secrets/shop-database-password", `"example"`)
	c.ask("POST", "/v1/supervisors", `{"name": "billing-service", "children": [{"id": "invoice-worker", "count": 2, "bundle": "`+c.upload(works)+`", "command": "./run",
		"port": 18000, "publish": "`+machine.Addr()+`", "secrets": {"PASSWORD": "shop-database-password"}}]}`)
	c.ask("POST", "/v1/nodes/n2/drain", "")
	if err := c.Node("n3").Kill(); err != nil {
		t.Fatal(err)
	}
	b := open(t, c.page("n1"))
	b.sees("main", "Node n3 is down")
	if axe() == "" {
		t.Log("axe-core is not installed; running only the built-in checks")
	} else {
		b.do(chromedp.Evaluate[chromedp.Void](axe() + "; undefined"))
	}
	views := map[string]string{
		"": "shop/mail is down", "children": "web-1", "child/shop/mail": "exit status 1", "supervisor/shop": "Replica sets", "node/n3": "down since",
		"events": "Node n3 failed", "servers": "Quorum requires", "apply": "YAML or JSON", "nothing": "Page not found",
		"history/shop": "Roll back", "schedules": "@yearly", "usage": "MiB", "child/shop/" + long + ".1": "peak",
		"logs/shop": "mail | ", "node/n1": "Disk", "bundles": "sha256:", "secrets": "shop-database-password",
	}
	for view, shows := range views {
		b.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`location.hash = "#/%s"`, view)))
		b.sees("main", shows)
		for _, theme := range []string{"light", "dark"} {
			b.theme(theme)
			for _, width := range []int64{1280, 390} {
				paired := (theme == "dark") == (width == 390)
				b.size(width, 900)
				b.check(fmt.Sprintf("%q, %s, %d px", view, theme, width), paired)
			}
		}
	}
	b.keys("/")
	b.sees("#find", "shop/mail")
	b.check("the search", true)

	// Verify that the check detects known faults.
	bad := `<p style="color: #aaa; background: #fff">pale</p><h4>deep</h4><li>alone</li><p id="main">twice</p><button style="width: 5px; padding: 0">x</button>
		<p style="width: 2em; overflow-wrap: anywhere">123456789</p>`
	b.do(chromedp.Navigate("data:text/html,<main id=main><h1>A page</h1>" + url.PathEscape(bad) + "</main>"))
	if found := eval[[]string](b, faults); len(found) != 6 {
		t.Errorf("found %q, want 6 faults", found)
	}
}

// check reports accessibility faults on the current page. A full check also runs axe, which takes a
// second.
func (b *tab) check(where string, full bool) {
	b.t.Helper()
	found := eval[[]string](b, faults)
	if full && axe() != "" {
		found = append(found, eval[[]string](b, axeFaults)...)
	}
	for _, fault := range found {
		b.t.Errorf("%s: %s", where, fault)
	}
	tree := call(b, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{})
	named := map[string]bool{"button": true, "link": true, "textbox": true, "searchbox": true, "combobox": true, "checkbox": true, "image": true, "img": true,
		"heading": true, "dialog": true, "table": true, "listbox": true, "option": true, "log": true, "columnheader": true, "Canvas": true}
	checked := 0
	for _, n := range tree.Nodes {
		if n.Ignored || n.Role == nil {
			continue
		}
		role := string(n.Role.Value)
		role = role[1 : len(role)-1]
		if !named[role] {
			continue
		}
		if checked++; n.Name == nil || len(n.Name.Value) <= len(`""`) {
			b.t.Errorf("%s: a %s without a name", where, role)
		}
	}
	if checked < 5 {
		b.t.Errorf("%s: only %d named elements were checked", where, checked)
	}
}
