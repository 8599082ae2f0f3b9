//go:build integration

package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/supnode/supnode/test/machine"
)

func TestOutputIsEscaped(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "selector": "round_robin", "restart_intensity": {"max_restarts": 2, "within": "10m", "exceeded": "wait"}, "children": [`+
		command("odd", `echo "on $SUPNODE_NODE"; printf 'loaded 10%%\rloaded 99%%\r\n\033[1;31mERROR\033[0m \007cannot bind \342\200\256desrever <b>x</b>\n' >&2; exit 1`)+`]}`)
	b := open(t, c.page("n1"))
	const shown = `ERROR \x07cannot bind \u202edesrever <b>x</b>`
	b.sees(".problem .why", "exit status 1. Last output: "+shown)
	b.press("shop/odd is crashing")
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
	eval[bool](b, `(URL.createObjectURL = (blob) => blob.text().then((text) => (window.saved = text)), HTMLAnchorElement.prototype.click = () => {}, true)`)
	b.press("Download")
	b.until("all logs", `window.saved?.includes("==> web.3 <==\nTraceback\n  on web.3")`)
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
	eval[bool](b, `(URL.createObjectURL = (blob) => blob.text().then((text) => (window.saved = text)), HTMLAnchorElement.prototype.click = () => {}, true)`)
	b.press("Download")
	b.until("the whole log", `window.saved?.startsWith("line 1.\n000") && saved.includes("line 20.")`)
}
