//go:build integration

package browser

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"
)

// manifest waits for the editor to load and returns its text.
func (b *tab) manifest() string {
	b.t.Helper()
	b.until("the manifest", `document.querySelector("#manifest:not([readonly])")?.value`)
	return eval[string](b, `document.querySelector("#manifest").value`)
}

// proxied serves a dashboard under a sub-path. intercept, if set, reports whether it handled a request.
func proxied(t *testing.T, target string, intercept func(http.ResponseWriter, *http.Request) bool) string {
	u, err := url.Parse(target)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(u)
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	s := httptest.NewServer(http.StripPrefix("/ops/supnode", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if intercept == nil || !intercept(w, r) {
			r.Header["X-Forwarded-For"] = nil // a node without tokens would refuse it
			proxy.ServeHTTP(w, r)
		}
	})))
	t.Cleanup(s.Close)
	return s.URL + "/ops/supnode/"
}

func TestEditRollBackAndResumeBehindProxy(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "db", "names": ["primary"], "command": "/bin/sleep", "args": ["777"]},
		{"id": "jobs", "supervisor": {"children": [`+command("w", works)+`]}}]}`)
	b := open(t, proxied(t, c.page("n1"), nil)+"#/child/app%2Fjobs/w")
	b.sees(".log", "ready to work")
	b.visit("apply/app")
	text := b.manifest()
	if !strings.Contains(text, "names: [primary]") {
		t.Errorf("the editor lost the name:\n%s", text)
	}
	b.press("Preview changes")
	b.sees("main", "No changes to app")

	b.fill("#manifest", "name: app\nchilden: []")
	b.press("Preview changes")
	b.sees("[role=alert]", "line 2, column 1: childen")

	// A child added after the preview is not removed until a new preview has shown that.
	b.fill("#manifest", strings.Replace(text, "777", "778", 1))
	b.press("Preview changes")
	b.sees(".changes del", "777")
	b.sees(".changes ins", "778")
	c.ask("POST", "/v1/supervisors/app/children", command("extra", works))
	b.press("Apply")
	b.sees("[role=alert]", "Nothing was applied")
	b.sees(".changes", "Remove extra")
	c.ask("GET", "/v1/supervisors/app/children/extra", "")
	b.press("Apply")
	b.sees("#toast", "Applied app")

	b.press("History")
	b.sees(".grid", "2 (latest)")
	b.press("Revision")
	b.sees(".grid tr:last-child", "(latest)")
	b.press("Roll back")
	b.sees("dialog ins", "777")
	b.press("Roll back")
	b.sees("#toast", "app rolled back to revision 1")

	b.visit("supervisor/app")
	b.confirm("Stop", "app stopped")
	b.confirm("Resume", "app resumed")
	b.sees(".status-line", "2/2 ready")
	c.ask("GET", "/v1/names/primary", "")
	b.confirm("Stop", "app stopped")
	b.confirm("Remove", "app removed")
	b.sees("h1", "Supervisor app not found")
}

func TestScaleAndCancelRollout(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "app", "children": [{"id": "web", "count": 2, "command": "/bin/sleep", "args": ["1000"]}]}`)
	b := open(t, c.page("n1")+"#/supervisor/app")
	for _, count := range []string{"0", "3"} {
		b.press("Scale")
		b.fill("dialog input", count)
		b.press("Scale")
		b.sees(".grid", "web "+count+"/"+count)
	}
	b.confirm("Restart", "app: 3 restarted")
	b.sees(".rollout", "Rolling restart succeeded")

	b.press("Edit")
	b.fill("#manifest", b.manifest()+"    ready: {notify: true}\n    init_timeout: 1h\n")
	b.press("Preview changes")
	b.press("Apply")
	b.sees(".rollout", "0 of 3 children updated. Replacing web.")
	b.until("the progress bar is at zero, not indeterminate", `document.querySelector(".rollout progress")?.position === 0`)
	b.confirm("Cancel rollout", "cancelled")
	b.sees("[role=alert]", "was cancelled")
	b.press("app")
	b.press("Discard changes")
	b.sees(".rollout", "Rollout cancelled")
	b.sees(".status-line", "3/3 ready")
}

func TestOpenDialogCannotCancelALaterRollout(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	manifest := func(fields string) string {
		return `{"name": "app", "children": [{"id": "web", "count": 2, "command": "/bin/sleep", "args": ["1000"]` + fields + `}]}`
	}
	c.ask("POST", "/v1/supervisors", manifest(""))
	b := open(t, c.page("n1")+"#/supervisor/app")
	var applies sync.WaitGroup
	defer applies.Wait()
	beginHangingApply := func() {
		body := json.RawMessage(manifest(`, "ready": {"notify": true}, "init_timeout": "1h"`))
		applies.Go(func() { _, _ = c.API.Do(t.Context(), "PUT", "/v1/supervisors/app", nil, body, nil, "") }) // it is cancelled
		b.sees(".rollout", "Replacing web.")
	}
	cancelApply := func() {
		c.ask("POST", "/v1/supervisors/app/cancel", "")
		b.sees(".rollout", "Rollout cancelled")
	}
	beginHangingApply()
	b.press("Cancel rollout")
	cancelApply()
	beginHangingApply()
	b.press("Cancel rollout")
	b.sees("dialog", "nothing was cancelled")
	b.sees(".rollout", "Replacing web.")
	cancelApply()

	c.ask("POST", "/v1/supervisors/app/restart", "{}")
	b.sees(".rollout", "Last deploy failed")
}

func TestFailedWriteIsRetriedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	target, _ := single(t)
	keys := make(chan string, 100)
	b := open(t, proxied(t, target, func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodDelete {
			return false
		}
		keys <- r.Header.Get("Idempotency-Key")
		http.Error(w, `{"code": "no_leader", "detail": "attempt `+strings.Repeat("I", len(keys))+`", "may_commit": true}`, http.StatusServiceUnavailable)
		return true
	})+"#/supervisor/pool")
	b.press("Stop")
	b.press("Stop")
	b.sees("dialog", "attempt I. The change may still take effect")
	if b.has("Cancel") {
		t.Error("Cancel is offered for a request that has been sent")
	}
	b.press("Stop")
	b.sees("dialog", "attempt II. ")
	if first, second := <-keys, <-keys; first == "" || first != second {
		t.Errorf("the retry used key %q after %q", second, first)
	}
}
