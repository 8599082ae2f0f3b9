//go:build integration

package browser

import (
	"net/http"
	"strings"
	"testing"
)

// webApp is the manifest of app with one set.
func webApp(count, release string) string {
	return `{"name": "app", "children": [{"id": "web", "count": ` + count + `, "command": "/bin/sleep", "args": ["1000"], "env": {"RELEASE": "` + release + `"}}]}`
}

// edit replaces a part of the editor's text, and previews the result.
func (b *tab) edit(old, next string) {
	b.t.Helper()
	text := b.manifest()
	if !strings.Contains(text, old) {
		b.t.Fatalf("the manifest lacks %q:\n%s", old, text)
	}
	b.fill("#manifest", strings.ReplaceAll(text, old, next))
	b.press("Preview changes")
}

// scale opens the dialog of the only set, and enters a count once the dialog has its first plan.
func (b *tab) scale(count string) {
	b.t.Helper()
	b.openScale()
	b.fill("dialog input", count)
}

func (b *tab) openScale() {
	b.t.Helper()
	b.press("Scale")
	b.until("the first plan", `document.querySelector("dialog[open] :is(.changes, .failed)") !== null`)
}

func TestTwoUsersEditOneApp(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", webApp("2", "v1"))
	ann, bob := open(t, c.page("n1")+"#/apply/app"), open(t, c.page("n1")+"#/supervisor/app")
	ann.manifest()
	bob.scale("3")
	bob.press("Scale")
	bob.sees("#toast", "app/web scaled")

	ann.edit("v1", "v2")
	ann.sees("[role=alert]", "app has changed since you opened the editor")
	ann.sees(".changes", "Remove web.3")
	if ann.has("Apply") || !ann.has("Apply anyway") {
		t.Error("the editor offers an ordinary apply that undoes the scale")
	}
	ann.press("Discard my text and reload")
	ann.until("the scaled manifest", `document.querySelector("#manifest").value.includes("count: 3")`)
	ann.edit("v1", "v2")

	// Neither a link nor the browser's own buttons lose the text.
	ann.sees(".changes ins", "v2")
	ann.press("Overview")
	ann.press("Keep editing")
	if !eval[bool](ann, `!dispatchEvent(new Event("beforeunload", { cancelable: true }))`) {
		t.Error("closing the tab does not ask")
	}
	ann.press("Apply")
	ann.sees("#toast", "Applied app")
	ann.press("History")
	ann.sees(".grid", "restart web.1, web.2 (env.RELEASE)")

	bob.confirm("Stop", "app stopped")
	bob.press("Edit")
	bob.edit("v2", "v3")
	bob.sees(".changes del", `env.RELEASE: "v2"`)
	bob.sees(".changes ins", `env.RELEASE: "v3"`)
	bob.press("Overview")
	bob.press("Discard changes")
	bob.sees(".summary", "nodes up")
}

func TestScaleIsPlannedAndBound(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "web", "count": 2, "behavior": "idle"},
		{"id": "keys", "supervisor": {"strategy": "simple_one_for_one", "child_template": {"behavior": "idle"}}}]}`)
	const scale = "/v1/supervisors/app/sets/web/scale"
	b := open(t, c.page("n1")+"#/supervisor/app")
	b.openScale()
	c.ask("POST", scale, `{"count": 6}`)
	b.fill("dialog input", "3")
	b.sees("dialog", "The app has changed since you opened this dialog")
	b.sees("dialog", "This removes 3 replicas")

	c.ask("POST", scale, `{"count": 4}`)
	b.press("Scale anyway")
	b.sees("dialog", "Nothing was done, because the app has changed")
	b.sees("dialog", "This removes 1 replica.")
	c.ask("GET", "/v1/supervisors/app/children/web.4", "")
	b.press("Close")

	// With a gap, the numbers decide and not the count. A new key of a template is no conflict.
	c.ask("DELETE", "/v1/supervisors/app/children/web.2", "")
	b.sees(".grid", "web 3/3")
	b.scale("2")
	b.sees("dialog", "This removes 2 replicas")
	b.sees("dialog", "Start web.2")
	c.ask("POST", "/v1/supervisors/app%2Fkeys/children", `{"args": []}`)
	b.press("Scale")
	b.sees(".grid", "web 2/2")
}

func TestRollBackPlansAgainAfterAConflict(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", webApp("1", "v1"))
	c.ask("PUT", "/v1/supervisors/app", webApp("1", "v2"))
	b := open(t, c.page("n1")+"#/history/app?sort=revision")
	b.press("Roll back")
	b.sees("dialog del", "v2")
	c.ask("PUT", "/v1/supervisors/app", webApp("1", "v3"))
	b.press("Roll back")
	b.sees("dialog", "Nothing was done, because the app has changed")
	b.sees("dialog del", "v3")
	b.press("Roll back")
	b.sees("#toast", "app rolled back to revision 1")
}

func TestChangedInputGetsANewKey(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", webApp("1", "v1"))
	keys := make(chan string, 10)
	b := open(t, proxied(t, c.page("n1"), func(w http.ResponseWriter, r *http.Request) bool {
		key := r.Header.Get("Idempotency-Key")
		if key != "" {
			keys <- key
			http.Error(w, `{"code": "outcome_unknown", "detail": "attempt `+strings.Repeat("I", len(keys))+`"}`, http.StatusGatewayTimeout)
		}
		return key != ""
	})+"#/supervisor/app")
	b.scale("2")
	b.press("Scale")
	b.sees("dialog", "attempt I. ")
	b.fill("dialog input", "3")
	b.sees("dialog", "web.3")
	b.press("Scale")
	b.sees("dialog", "attempt II. ")
	if first, second := <-keys, <-keys; first == second {
		t.Errorf("two counts were sent with the key %q", first)
	}
}

func TestActionsDoNotWaitForAPlan(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", webApp("1", "v1"))
	b := open(t, proxied(t, c.page("n1"), func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("dry_run") {
			t.Errorf("the page asked for a plan: %s", r.URL)
		}
		return false
	})+"#/supervisor/app")
	b.confirm("Restart", "app: 1 restarted")
	b.visit("child/app/web.1")
	b.confirm("Signal", "Signal sent")
	b.confirm("Stop", "app/web.1 stopped")
}

func TestDrainEndsWithChildrenThatCannotMove(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "pinned", "behavior": "idle", "selector": {"node": "n2"}},
		{"id": "free", "behavior": "idle", "selector": {"node": "n2", "fallback": "least_loaded"}}, {"id": "each", "behavior": "idle", "per_node": true}]}`)
	b := open(t, c.page("n1")+"#/node/n2")
	b.press("Drain")
	b.lacks("dialog", "3 children")
	b.press("Drain")
	b.sees(".drain", "The drain has finished. n2 is drained, except for 1 child that cannot move.")
	b.sees("[aria-label='Children that cannot move']", "app/pinned")
	b.press("Overview")
	b.sees(".node-card.draining", "drained, except for 1 child that cannot move")
}
