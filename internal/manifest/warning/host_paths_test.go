package warning

import (
	"encoding/json"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestUnpinnedWritersOfHostPathsAreNamed(t *testing.T) {
	const mount = `"image": "db", "volumes": `
	var spec sup.Spec
	err := json.Unmarshal([]byte(`{"children": [
		{"id": "moves", `+mount+`["/srv:/data"]},
		{"id": "safe", `+mount+`["/srv:/data:ro", "${FILES_DIR}:/c"]},
		{"id": "bound", `+mount+`["/srv:/data", "named:/b"]},
		{"id": "each", "per_node": true, `+mount+`["/srv:/data"]},
		{"id": "sub", "supervisor": {"selector": {"node": "n1"}, "children": [{"id": "pinned", `+mount+`["/srv:/data"]}]}}]}`), &spec)
	if got := hostPathWarnings(nil, "app", &spec, nil); err != nil || len(got) != 1 || !strings.HasPrefix(got[0], "app/moves writes to the host path /srv") {
		t.Errorf("got %q, %v", got, err)
	}
}
