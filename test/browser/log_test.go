//go:build integration

package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// download presses Download, and returns the value of an expression in which saved is the text of the file.
func (b *tab) download(expression string) string {
	b.t.Helper()
	eval[bool](b, `(window.saved = undefined, URL.createObjectURL = (blob) => blob.text().then((text) => (window.saved = text)),
		HTMLAnchorElement.prototype.click = function () { if (!this.download) HTMLElement.prototype.click.call(this) }, true)`)
	b.press("Download")
	b.until("the download", `window.saved !== undefined`)
	return eval[string](b, expression)
}

func TestDownloadHasEveryNodeOrSaysWhatIsMissing(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "selector": "round_robin", "restart_intensity": {"max_restarts": 2, "within": "1h", "exceeded": "wait"},
		"children": [`+command("loop", `echo "error on $SUPNODE_NODE"; exit 1`)+`]}`)
	c.ask("POST", "/v1/supervisors", `{"name": "long", "children": [{"id": "w", "selector": {"node": "n1"}, "command": "/bin/sh",
		"args": ["-c", "echo first; yes '' | head -n 1000000; echo last; exec sleep 1000"]}]}`)
	b := open(t, c.page("n1")+"#/child/shop/loop")
	b.until("three crashes", `document.querySelectorAll(".runs .error").length === 3`)
	c.Contains(b.download(`saved`), "error on n1\n", "error on n2\n", "error on n3\n")

	c.Kill("n3")
	const missing = "[supnode] any output on node n3 is missing"
	c.Contains(b.download(`saved`), "error on n1\n", "error on n2\n", missing)
	b.visit("logs/shop")
	c.Contains(b.download(`saved`), "==> loop <==", "error on n1\n", "error on n2\n", missing)
	c.Await("supnode servers rm n3")
	c.Await("supnode nodes rm n3 --yes")
	b.visit("")
	b.sees(".summary", "2/2 nodes up")
	b.visit("child/shop/loop")
	c.Contains(b.download(`saved`), missing+", because it was removed")

	b.visit("child/long/w")
	b.sees(".log", "last")
	c.Contains(b.download(`saved.split("\n").filter((line) => /^(first|last)$/.test(line)).join()`), "first,last")
}

func TestDownloadSaysThatALogWasRotated(t *testing.T) {
	t.Parallel()
	needBrowser(t)
	c := &testCluster{harness.Start(t, harness.Config{Binary: self(t), Nodes: 1, Settings: "exec: {logs: {max_size: 64KiB, max_files: 2}}"})}
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "children": [`+command("w", `seq 100000; echo last; exec sleep 1000`)+`]}`)
	b := open(t, c.page("n1")+"#/child/shop/w")
	b.sees(".log", "last")
	c.Contains(b.download(`saved`), "[supnode] older output on node n1 may have been removed by rotation\n", "100000\nlast\n")
}

func TestOutputIsEscaped(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "selector": "round_robin", "restart_intensity": {"max_restarts": 2, "within": "10m", "exceeded": "wait"}, "children": [`+
		command("odd", `echo "on $SUPNODE_NODE"; printf 'loaded 10%%\rloaded 99%%\r\n\033[1;31mERROR\033[0m \007cannot bind \342\200\256desrever <b>x</b>\n' >&2; exit 1`)+`]}`)
	b := open(t, c.page("n1"))
	const shown = `ERROR \x07cannot bind \u202edesrever <b>x</b>`
	b.sees(".problem .why", "exit status 1. Last output: "+shown)
	b.press("shop/odd is down")
	b.sees(".exit pre", "loaded 99% "+shown)
	b.sees(".log", "loaded 99% "+shown)

	b.sees(".toolbar select", "n3")
	// The child has run on every node, and each node's log can be shown with timestamps.
	for _, node := range []string{"n1", "n2", "n3"} {
		b.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`{
			const which = document.querySelector(".toolbar select");
			which.value = %q;
			which.dispatchEvent(new Event("change"));
		}`, node)))
		b.until("the log of "+node+" alone", fmt.Sprintf(`document.querySelector(".log").innerText.match(/on n\d/g)?.join() === "on %s"`, node))
	}
	c.ask("PUT", "/v1/supervisors/shop/children/odd/checkpoint", `{"page":7}`)
	b.sees(".checkpoint", `{"page":7}`)
	b.press("Timestamps")
	b.until("timestamps on each line", `/^\d{4}-\d\d-\d\dT\S+Z on n3$/m.test(document.querySelector(".log").innerText)`)
}

func TestLogOfASet(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "selector": "round_robin", "children": [`+command("mail", "echo mail; "+works)+`,
		{"id": "web", "count": 2, "command": "/bin/sh", "args": ["-c", "printf 'Traceback\\n  on %s\\n' $SUPNODE_CHILD; exec sleep 1000"]}]}`)
	b := open(t, c.page("n1"))
	b.until("the load of three hosts", `[...document.querySelectorAll(".host")].filter((e) => /CPU\s+\d+% of \d+ cores?\s+Memory\s+\d+% of .+iB\s+Disk\s+\d+% of/.test(e.innerText)).length === 3`)
	b.visit("supervisor/shop")
	b.press("Logs of web")
	b.sees(".log", "web.1 | Traceback web.1 | on web.1")
	b.sees(".log", "web.2 | Traceback web.2 | on web.2")
	c.ask("POST", "/v1/supervisors/shop/sets/web/scale", `{"count": 3}`)
	b.sees(".log", "web.3 | on web.3")
	b.until("only the set's lines, in order", `/^(web\.\d \| .*\n?){6}$/.test(document.querySelector(".log").innerText)`)
	c.Contains(b.download(`saved`), "==> web.3 <==\nTraceback\n  on web.3")
	b.visit("logs/shop")
	b.sees(".log", "mail | mail")
}

func TestLogFloodKeepsPageResponsive(t *testing.T) {
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "children": [`+
		command("chatty", `n=0; while :; do n=$((n+1)); yes "GET /item/$n 200" | head -n 3000; sleep 0.1; done`)+`]}`)
	b := open(t, c.page("n1")+"#/child/shop/chatty")
	b.sees(".log", "GET /item/")
	last := `Number(document.querySelector(".log").lastElementChild.textContent.match(/\d+/)?.[0] ?? 0)`
	before := eval[int](b, last)
	if machine.Timing {
		checkFrameTime(b)
		b.slow(10)
	}
	b.until("more log output", fmt.Sprintf(`%s > %d`, last, before+100))
	if lost := eval[string](b, `document.querySelector(".banner")?.innerText ?? ""`); lost != "" {
		t.Error(lost)
	}
	if lines := eval[int](b, `document.querySelectorAll(".log div").length`); lines > 2001 {
		t.Errorf("%d lines are in the document", lines)
	}
}

func TestLogPaneInManyWindows(t *testing.T) {
	machine.SkipUnlessRelease(t) // it is slow and must run alone
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [`+
		command("w", `for i in $(seq 9999); do echo "line $i."; printf '%0600d\n' 0; [ $i -lt 20 ] || sleep 0.5; done`)+`]}`)
	var b *tab
	for range 7 { // one more than a browser's connections per host
		b = open(t, c.page("n1")+"#/child/app/w")
		b.sees(".log", "line 20.")
	}
	const pane = `document.querySelector(".log")`
	const atEnd = `((e) => e.scrollHeight - e.scrollTop - e.clientHeight < 20)(` + pane + `)`
	grows := func() {
		b.until("more output", fmt.Sprintf(`%s.children.length > %d`, pane, eval[int](b, pane+`.children.length`)))
	}
	if grows(); !eval[bool](b, atEnd) {
		t.Error("the pane does not follow wrapped lines")
	}
	eval[int](b, pane+`.scrollTop = 0`)
	if grows(); eval[bool](b, atEnd) {
		t.Error("the pane jumped to the end after the user scrolled up")
	}
	b.press("Follow")
	b.until("the end of the log", atEnd)

	b.fill(".toolbar input", "LINE 1.")
	b.sees(".log mark", "line 1.")
	b.sees("main", "1 match in the last")
	c.Contains(b.download(`"START" + saved`), "STARTline 1.\n000", "line 20.")
}
