package supervisor

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestBackupPoliciesAreValidated(t *testing.T) {
	for policies, want := range map[string]string{
		`{"a": "off", "b": "live", "c": {"every": "1h", "command": ["dump"], "child": "sub/db", "path": "18/docker"}}`: "",
		`{"a": "daily"}`:       "backups.a.method",
		`{"a/b": "off"}`:       "not the name of a volume",
		`{"a": "command"}`:     "backups.a.command",
		`{"a": {"path": "x"}}`: "backups.a.command",
		`{"a": {"method": "live", "command": ["x"]}}`:  "runs no command",
		`{"a": {"command": ["x"], "path": "../b"}}`:    "backups.a.path",
		`{"a": {"command": ["x"], "child": "shop/ "}}`: "backups.a.child",
		`{"a": {"every": "5s"}}`:                       "backups.a.every",
		`{"a": {"keep": "infinity"}}`:                  "backups.a.keep",
		`{"a": {"max_pause": "1h"}}`:                   "backups.a.max_pause",
	} {
		var s Spec
		if err := json.Unmarshal([]byte(`{"backups": `+policies+`}`), &s); err != nil {
			t.Fatal(err)
		}
		if p := InvalidSpec(s.Validate()); (p == nil) != (want == "") || p != nil && !strings.Contains(p.Detail, want) {
			t.Errorf("validating the backups %s: got %v, want a problem that contains %q (none if empty)",
				policies, p, want)
		}
		if changes := (Spec{}).Changes(s); len(changes) != 1 || changes[0].Action != ChangeSet {
			t.Errorf("%s: the changes are %+v", policies, changes)
		}
		if nested := (Spec{Children: []ChildSpec{{ID: "sub", Supervisor: &s}}}); nested.Validate() == nil {
			t.Errorf("%s is accepted in a sub-supervisor", policies)
		}
	}
}
