//go:build integration

package browser

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

func TestCrashIsReportedOnItsOwnNode(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "selector": "round_robin", "restart_intensity": {"max_restarts": 20, "within": "1h", "exceeded": "wait"}, "children": [`+
		command("web", `echo "$SUPNODE_NODE" >> `+c.Path("runs")+`; [ $(wc -l < `+c.Path("runs")+`) -gt 6 ] || exit 1; exec sleep 1000`)+`]}`)
	c.Await("cat runs | wc -l | grep -x 7")
	nodes := strings.Fields(c.Read("runs"))
	crashed, current := nodes[5], nodes[6]
	if crashed == current {
		t.Fatalf("the child has not moved: %v", nodes)
	}
	b := open(t, c.page("n1"))
	b.sees(".problem .why", "web on "+crashed+" crashed")
	for _, node := range c.Names() {
		b.sees(".recent", "shop/web crashed on "+node+": exit status 1, 2 times")
	}
	b.visit("child/shop/web")
	b.sees(".status-line", "now on "+current)
	b.sees(".exit", " on "+crashed+": crashed")

	b.visit("events")
	b.fill(".filters input", "crashed on "+crashed)
	b.until("the two crashes", `document.querySelector(".rows .event")?.ariaSetSize === "2"`)
	b.fill(".filters input", "became the leader")
	b.sees(".rows .event", "became the leader")
}

func TestOlderEventsAreLoadedThroughShortPages(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "w", "count": 1500, "behavior": "idle"}]}`)
	b := open(t, proxied(t, c.page("n1"), func(_ http.ResponseWriter, r *http.Request) bool {
		if query := r.URL.Query(); r.URL.Path == "/v1/events" && query.Get("limit") != "1" {
			query.Set("limit", "200") // as if the events were large
			r.URL.RawQuery = query.Encode()
		}
		return false
	})+"#/events")
	b.sees("main", "No older events")
	if !eval[bool](b, `import("./ui/store.js").then(({ store }) => store.events.length > 1500 && store.events.every((e, i) => e.id === i + 1))`) {
		t.Error("the loaded events have a gap")
	}
}

func TestReloadAfterALargeFailoverRaisesNoAlarm(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestOlderEventsAreLoadedThroughShortPages and TestFailoverSummary cover its parts
	c := start(t)
	c.ask("POST", "/v1/supervisors", fmt.Sprintf(`{"name": "app", "selector": "round_robin", "children": [{"id": %q, "count": 2000, "behavior": "idle"}]}`,
		strings.Repeat("worker", 8)))
	c.Kill("n3")
	first := open(t, c.page("n1"))
	first.sees(".lost-nodes", "Slowest recovery")
	first.sees(".summary", "2,000/2,000 children ready")
	b := open(t, c.page("n1"))
	b.until("all starts, without an alarm on the way", `((text) => {
		if (/not restarted|recorded!/.test(text)) throw new Error(text);
		return /No duplicates recorded in 2,66\d starts/.test(text);
	})(document.body.innerText)`)
}

func TestDeletedAppIsNotAwaitedAndRestartedServerKnowsNothing(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "gone", "children": [{"id": "w", "behavior": "idle", "selector": {"node": "n3"}}]}`)
	c.ask("POST", "/v1/supervisors", webApp("1", "v1"))
	b := open(t, c.page("n1"))
	c.Kill("n3")
	b.sees(".lost-nodes", "1 child not restarted")
	c.CLI("rm", "--force", "gone")
	b.until("the alarm to end", `!document.body.innerText.includes("not restarted")`)

	c.Kill("n1", "n2")
	c.Must(c.Node("n1").Start())
	c.Await("supnode status 2>&1 || true", "leader", "none")
	b = open(t, c.page("n1"))
	b.sees("[aria-label=Apps]", "unknown")
	for _, route := range []string{"children", "supervisor/app", "child/app/web.1", "node/n2", "events", ""} {
		b.visit(route)
		b.until("the page", `document.querySelector("h1").innerText !== "Loading…"`)
		for _, claim := range []string{"not found", "No apps", "No matching", "0 children"} {
			b.lacks("main", claim)
		}
	}
}
