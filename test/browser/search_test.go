//go:build integration

package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/supnode/supnode/test/await"
)

// cutRows lists the rows whose text overflows, or whose name has lost its end.
const cutRows = `[...document.querySelectorAll(".rows :is(.row, .event)")].filter((row) => {
	const name = row.querySelector(".name"), end = new Range();
	end.selectNode(name.lastChild);
	const box = row.getBoundingClientRect(), cell = name.parentElement.getBoundingClientRect(), last = [...end.getClientRects()].at(-1);
	return last.right > cell.right + 1 || last.bottom > box.bottom || cell.top < box.top || cell.bottom > box.bottom;
}).map((row) => row.innerText)`

func TestSearchAndLongNamesOnAPhone(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	const long = "notification-delivery-worker-for-the-european-customers"
	c.ask("POST", "/v1/supervisors", `{"name": "customer-relationship-management", "children": [{"id": "`+long+`", "count": 2, "behavior": "idle"},
		{"id": "web-front", "count": 20, "behavior": "idle"}, {"id": "web", "behavior": "idle"}]}`)
	b := open(t, c.page("n1"))
	b.size(390, 800)
	b.sees(".summary", "23/23")
	for _, route := range []string{"children", "children?sort=name", "events?q=notification"} {
		b.visit(route)
		b.sees(".rows", long+".2")
		for _, width := range []int64{1280, 700, 390} {
			b.size(width, 800)
			await.Nil(t, "rows that hold their text, with the end of each name", func() error {
				if cut := eval[[]string](b, cutRows); len(cut) > 0 {
					return fmt.Errorf("%s at %d px: %q", route, width, cut)
				}
				return nil
			})
		}
	}

	b.press("Search")
	b.fill("#find input", "web")
	b.until("the exact ID first", `document.querySelector("#find li .name").innerText.endsWith("/web")`)
	b.sees("#find", "9 more")
	b.press("Close")
	b.until("the search to close", `!document.querySelector("dialog[open]")`)
	b.press("Search")
	b.do(chromedp.MouseClickXY(5, 5))
	b.until("a tap beside the search to close it", `!document.querySelector("dialog[open]")`)
}

func TestKeysAreShownAndFoundByTheirText(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "users", "children": [{"id": "x--PGI-w6RAZXhhbXBsZS5jb20", "behavior": "idle"}]}`)
	b := open(t, c.page("n1"))
	b.visit("children?q=example.com")
	b.sees(".rows", `"<b>ä@example.com"`)
}

// openSearch presses the button, whose text includes its shortcut on a wide screen.
func (b *tab) openSearch() {
	b.t.Helper()
	b.until("to open the search", `((e) => e && (e.click(), true))(document.querySelector("button.find"))`)
}
