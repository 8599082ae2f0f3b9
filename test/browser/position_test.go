//go:build integration

package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/supnode/supnode/admin"
)

// pointAt moves the mouse to the middle of the element that an expression finds.
func (b *tab) pointAt(element string) {
	b.t.Helper()
	at := eval[[]float64](b, `((r) => [r.x + r.width / 2, r.y + r.height / 2])(`+element+`.getBoundingClientRect())`)
	b.do(chromedp.MouseEvent("mouseMoved", at[0], at[1]))
	b.until("the pointer to arrive", element+`.matches(":hover")`)
}

// inTheMiddle is the text of the row in the middle of the window.
const inTheMiddle = `document.elementFromPoint(innerWidth / 2, innerHeight / 2)
	.closest(".event, .row")?.innerText.split("\n").slice(0, 2).join()`

// scrollToRow scrolls down, and returns an expression that holds while the same row is in the middle of the window.
func (b *tab) scrollToRow() string {
	b.t.Helper()
	b.until("the page to scroll", `(scrollTo(0, 2000), dispatchEvent(new Event("scroll")), scrollY >= 1900 && `+inTheMiddle+`)`)
	return inTheMiddle + ` === ` + quote(eval[string](b, inTheMiddle))
}

func TestListsKeepTheirPosition(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	app := func(name string, count int) {
		c.ask("PUT", "/v1/supervisors/"+name,
			fmt.Sprintf(`{"name": %q, "children": [{"id": "w", "count": %d, "behavior": "idle"}]}`, name, count))
	}
	app("first", 1)
	app("second", 200)
	b := open(t, c.page("n1")+"#/children")
	b.sees(".rows", "second")
	sameRow := b.scrollToRow()
	app("first", 5)
	b.until("the new rows", `document.querySelector("[role=table]").ariaRowCount === "208"`)
	b.until("the same child", sameRow)
	b.visit("supervisor/first")
	b.until("a new page to begin at its top", `scrollY === 0`)
	eval[bool](b, `history.back(), true`)
	b.until("the same child after Back", sameRow)

	b.visit("events")
	b.sees(".rows", "first/w.5 started")
	sameRow = b.scrollToRow()
	app("third", 3)
	b.sees(".new-events", "new events")
	b.until("the same event", sameRow)
	b.visit("")
	eval[bool](b, `history.back(), true`)
	b.until("the same event after Back", sameRow)
	b.until("to show the new events", `((e) => e && (e.click(), true))(document.querySelector(".new-events button"))`)
	b.sees(".rows", "third/w.3 started")

	b.visit("supervisor/third")
	b.sees(".events", "third/w.3 started")
	eval[bool](b, `scrollTo(0, 1e5), true`)
	b.pointAt(`document.querySelector(".events .event")`)
	c.CLI("stop", "third/w.1")
	b.sees(".new-events", "new event")
	b.lacks(".events", "stopped")
	b.pointAt(`document.querySelector(".brand")`)
	b.sees(".events", "third/w.1 stopped")
}

func TestButtonsStayUnderThePointer(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "restart_intensity": {"max_restarts": 1, "within": "1h", "exceeded": "wait"},
		"children": [{"id": "web", "count": 1, "command": "/bin/sh",
			"args": ["-c", "while [ ! -e `+c.Path("crash")+` ]; do sleep 0.1; done; exit 1"]}]}`)
	const places = `[...document.querySelectorAll(".title button")].map((e) => e.innerText + e.getBoundingClientRect().x).join()`
	const scale = `[...document.querySelectorAll("button")].find((e) => e.innerText === "Scale")`
	child, app := open(t, c.page("n1")+"#/child/app/web.1"), open(t, c.page("n1")+"#/supervisor/app")
	child.sees(".status-line", "running")
	app.size(1280, 700)
	app.sees(".status-line", "1/1 ready")
	app.sees(".facts", "Last deploy")
	app.pointAt(scale)
	before, top := eval[string](child, places), eval[float64](app, scale+`.getBoundingClientRect().top`)

	c.Write("crash", "")
	child.sees("main", "Next start in")
	if after := eval[string](child, places); after != before {
		t.Errorf("the buttons of a crashing child are %s, want %s", after, before)
	}
	app.sees(".problem", "app/web is down")
	app.until("Scale to stay", fmt.Sprintf(`Math.abs(%s.getBoundingClientRect().top - %f) < 2`, scale, top))
}

func TestPhoneShowsEveryTabAndCause(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "w", "count": 40, "behavior": "idle"}]}`)
	const cause = "the last words of a long reason"
	c.CLI("stop", "app", "--reason", "these are the first words, and after a great many others in the middle come "+cause)
	b := open(t, c.page("n1")+"#/events")
	b.size(360, 700)
	b.sees(".rows", cause)
	b.until("every tab on the screen",
		`[...document.querySelectorAll("nav a")].every((a) => a.getBoundingClientRect().right <= innerWidth)`)
	b.until("whole events that end within the list", `(() => {
		const rows = [...document.querySelectorAll(".rows .event")],
			fits = (e) => e.scrollHeight <= e.clientHeight + 1 && e.scrollWidth <= e.clientWidth + 1;
		return rows.every((row) => fits(row) && fits(row.querySelector(".text"))) && rows.some((row) => row.offsetHeight > 80);
	})()`)
	b.until("the oldest event above the end of the list", `(() => {
		scrollTo(0, 1e6), dispatchEvent(new Event("scroll"));
		const list = document.querySelector(".rows"), last = list.querySelector(".event:last-child");
		return last.ariaPosInSet === last.ariaSetSize
			&& Math.abs(last.getBoundingClientRect().bottom - list.getBoundingClientRect().bottom) < 2;
	})()`)
}

func TestSearchOffersOnlyPermittedPages(t *testing.T) {
	t.Parallel()
	url, _ := single(t, admin.NewToken("wall", admin.Viewer, "v-secret"), admin.NewToken("ops", admin.Operator, "o-secret"))
	for token, want := range map[string]string{"v-secret": "No results", "o-secret": "Apply a manifest"} {
		b := openAs(t, url, token)
		b.sees("h1", "Cluster is healthy")
		b.openSearch()
		b.fill("#find input", "apply")
		b.sees("#find", want)
	}
}

// openAs shows a page in a new tab that has a token.
func openAs(t *testing.T, url, token string) *tab {
	t.Helper()
	b := open(t, url)
	b.sees("h1", "Log in")
	eval[bool](b, `((e) => (e.value = `+quote(token)+`, e.dispatchEvent(new Event("input")),
		e.form.requestSubmit(), true))(document.getElementById("token"))`)
	return b
}
