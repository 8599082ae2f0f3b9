package warning

import (
	"encoding/json"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// A deploy waits for the port of a route, and for the published ports of the version that it replaces.
func TestChildrenWithoutProbeGetNoWarning(t *testing.T) {
	const job, web = `"restart": "transient", "ready": {"exit": true}`, `"port": 5000, "publish": 8000`
	for _, fields := range []string{job, web, web + `, "count": 2`, web + `, "count": 2, "route": "a.test"`} {
		var spec sup.Spec
		text := `{"name": "app", "children": [{"id": "a", "command": "/a", ` + fields + `}]}`
		if err := json.Unmarshal([]byte(text), &spec); err != nil {
			t.Fatal(err)
		}
		prepared := spec.WithDefaults()
		if got := Of(&spec, &prepared, time.Time{}); len(got) > 0 {
			t.Errorf("%s: got the warnings %v, want none", fields, got)
		}
	}
}
