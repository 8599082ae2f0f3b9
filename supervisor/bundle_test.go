package supervisor_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestBundlesAreFoundInEverySpec(t *testing.T) {
	digest := func(digit string) string { return sup.DigestPrefix + strings.Repeat(digit, 64) }
	manifest := fmt.Sprintf(`{"name": "app", "children": [
		{"id": "replicas", "count": 2, "bundle": %q, "command": "./a", "dir": "d", "ready": {"command": ["./ready"]}},
		{"id": "none", "count": 0, "bundle": %q, "command": "./a"},
		{"id": "empty", "count": 0, "supervisor": {"children": [{"id": "a", "bundle": %q, "command": "./a"}]}},
		{"id": "pool", "supervisor": {"strategy": "simple_one_for_one", "child_template": {"bundle": %q, "command": "./a"}}},
		{"id": "escaped", "behavior": "exec", "args": [{"bundle": "\u0073%s", "command": "./a"}]},
		{"id": "text", "command": "/bin/echo", "args": [%q]}]}`,
		digest("1"), digest("2"), digest("3"), digest("4"), digest("5")[1:], digest("6"))
	var spec sup.Spec
	if err := json.Unmarshal([]byte(manifest), &spec); err != nil {
		t.Fatal(err)
	}
	prepared, wrong := spec.Prepared()
	want := fmt.Sprint([]string{digest("1"), digest("2"), digest("3"), digest("4"), digest("5")})
	if got := fmt.Sprint(prepared.Bundles()); got != want || wrong != nil {
		t.Errorf("got %s, %v; want %s", got, wrong, want)
	}
}

func TestInvalidBundleFields(t *testing.T) {
	for want, command := range map[string]sup.ExecArgs{
		"supnode bundles put":      {Command: "./a", Bundle: "./dist"},
		"writable requires bundle": {Command: "/a", Writable: true},
		"relative path":            {Command: "./a"},
	} {
		if _, wrong := sup.ParseExecArgs(sup.Args(command)); len(wrong) != 1 || !strings.Contains(wrong[0].Message, want) {
			t.Errorf("got %v, want %q", wrong, want)
		}
	}
}
