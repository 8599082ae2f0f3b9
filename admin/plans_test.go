package admin

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// plan returns the changes of a dry run of the app pool.
func (f *testAPI) plan(manifest string) string {
	f.t.Helper()
	return fmt.Sprint(f.must(http.StatusOK, http.MethodPut, "/v1/supervisors/pool?dry_run=true", manifest)["changes"])
}

func TestNewReplicasAreNoChangeOfTheStartOrder(t *testing.T) {
	t.Parallel()
	const db, added = `{"id": "db", "command": "/bin/sh"}`, `{"id": "new", "command": "/bin/sh"}`
	web := func(count int) string { return fmt.Sprintf(`{"id": "web", "count": %d, "command": "/bin/sh"}`, count) }
	app := func(children ...string) string {
		return `{"name": "pool", "children": [` + strings.Join(children, ",") + `]}`
	}
	for _, count := range []int{0, 2} {
		f := newTestAPI(t)
		f.must(http.StatusOK, http.MethodPut, "/v1/supervisors/pool", app(web(count), db))
		for next, want := range map[string]bool{
			app(web(3), db): false, app(web(3), db, added): false, app(web(3), added, db): true, app(db, web(3)): count > 0,
		} {
			if got := f.plan(next); strings.Contains(got, "reorder") != want {
				t.Errorf("from %d replicas to %s: %s; want a change of the order: %t", count, next, got, want)
			}
		}
	}
}

func TestExportedTemplateIsNoChange(t *testing.T) {
	t.Parallel()
	const template = `"strategy": "simple_one_for_one", "child_template": {"command": "/bin/sh"%s}`
	for _, timeout := range []string{"", `, "shutdown_timeout": "5s"`, `, "shutdown_timeout": "30s"`} {
		for _, form := range []string{
			`{"name": "pool", ` + template + `}`,
			`{"name": "pool", "children": [{"id": "a", "supervisor": {` + template + `}}]}`,
		} {
			f, manifest := newTestAPI(t), fmt.Sprintf(form, timeout)
			f.must(http.StatusOK, http.MethodPut, "/v1/supervisors/pool", manifest)
			if got := f.plan(f.ask(http.MethodGet, "/v1/supervisors/pool/manifest", "").Body.String()); got != "[]" {
				t.Errorf("the export of %s has the changes %s, want none", manifest, got)
			}
		}
	}
}
