package supervisor

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
)

func TestNamedVolumesAreValidated(t *testing.T) {
	const user = `"command": "/bin/db", "volumes": ["data"]`
	for manifest, want := range map[string]string{
		`"children": [{"id": "a", "dir": "${VOLUME:data}/x", "args": ["${VOLUME:-x}"], "count": 1, ` + user + `}]`: "",
		`"children": [{"id": "a", "image": "db", "volumes": ["data:/a", "data:/b:ro"]}]`:                           "",
		`"children": [{"id": "a", "command": "/bin/sh", "args": ["${VOLUME:1}"]}]`:                                 "",

		`"children": [{"id": "a", "args": ["${VOLUME:dta}"], ` + user + `}]`:                             "not listed",
		`"children": [{"id": "a", "command": "/bin/db", "dir": "${VOLUME:data}"}]`:                       "relative path",
		`"children": [{"id": "a", "command": "/bin/db", "volumes": ["data:/a"]}]`:                        "requires image",
		`"children": [{"id": "a", "image": "db", "volumes": ["data"]}]`:                                  "NAME:CONTAINER_PATH",
		`"children": [{"id": "a", "image": "db", "volumes": ["..:/a"]}]`:                                 "not the name of a volume",
		`"children": [{"id": "a", "count": 2, ` + user + `}]`:                                            "count 2",
		`"children": [{"id": "a", "per_node": true, ` + user + `}]`:                                      "per_node",
		`"children": [{"id": "a", "on_disconnect": "keep", "replace_after": "1h", ` + user + `}]`:        "replace_after",
		`"children": [{"id": "s", "count": 2, "supervisor": {"children": [{"id": "a", ` + user + `}]}}]`: "sub-supervisor",
		`"strategy": "simple_one_for_one", "child_template": {` + user + `}`:                             "template",
	} {
		var spec Spec
		if err := json.Unmarshal([]byte(`{"name": "app", "restart_intensity": {"exceeded": "wait"}, `+manifest+`}`), &spec); err != nil {
			t.Fatal(err)
		}
		prepared, errs := spec.Prepared()
		switch {
		case want == "" && len(errs) > 0:
			t.Errorf("preparing %s: got the errors %v, want none", manifest, errs)
		case want != "" && (len(errs) != 1 || !strings.Contains(errs[0].Message, want)):
			t.Errorf("preparing %s: got the errors %v, want one that contains %q", manifest, errs, want)
		}
		if needs, _ := format.Needs(prepared); want == "" && (needs == 5) != strings.Contains(manifest, "volumes") {
			t.Errorf("%s needs version %d", manifest, needs)
		}
	}
}
