//go:build integration

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/supnode/supnode/test/machine"
)

func TestTenThousandChildrenScroll(t *testing.T) {
	c := start(t)
	const each, supervisors = 2500, 4
	for i := range supervisors {
		var children []string
		for n := range each {
			children = append(children, fmt.Sprintf(`{"id": "job-%04d", "behavior": "idle"}`, n))
		}
		c.ask("POST", "/v1/supervisors", fmt.Sprintf(`{"name": "jobs-%d", "selector": "round_robin", "children": [%s]}`, i, strings.Join(children, ",")))
	}
	b := open(t, c.page("n1")+"#/children")
	b.sees(".rows", "jobs-0")
	b.until("all children to be listed", fmt.Sprintf(`document.querySelector("[role=table]").ariaRowCount === "%d"`, 1+supervisors*(each+1)))
	if err := c.Node("n3").Kill(); err != nil {
		t.Fatal(err)
	}
	if machine.Timing {
		checkFrameTime(b)
	}
	if rows := eval[int](b, `document.querySelectorAll(".row").length`); rows < 15 || rows > 100 {
		t.Errorf("%d rows are in the document", rows)
	}
	b.do(chromedp.Evaluate[chromedp.Void](`scrollTo(0, 0)`))
	b.until("the first row", `document.querySelector(".rows a")?.innerText === "jobs-0"`)
	b.do(chromedp.Evaluate[chromedp.Void](`document.querySelector(".rows a").focus()`))
	b.keys(strings.Repeat(kb.ArrowDown, 50) + kb.ArrowUp)
	b.until("the arrow keys to reach rows outside the viewport", `document.activeElement.innerText === "job-0048"`)
	b.do(chromedp.Evaluate[chromedp.Void](`scrollTo(0, document.body.scrollHeight)`))
	b.sees(".rows", fmt.Sprintf("job-%04d", each-1))
	b.press("Overview")
	b.sees(".recent", "Node n3 failed with 3,33")
	b.sees(".summary", "10,000/10,000 children ready")
}

func TestSortAndFilterSurviveReload(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [`+command("w10", works)+`, `+command("db", works)+`, `+command("w9", works)+`]}`)
	const order = `[...document.querySelectorAll(".rows .first a")].map((e) => e.innerText).join() === `
	b := open(t, c.page("n1")+"#/children")
	b.until("start order", order+`"app,w10,db,w9"`)
	b.press("Child")
	b.fill(".filters input", "/w")
	b = open(t, eval[string](b, `location.href`))
	b.until("the same filter and order", order+`"app/w9,app/w10"`)
	b.press("Child")
	b.until("descending order", order+`"app/w10,app/w9"`)
}
