package warning

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

func TestMistakenReferenceToArgSecretGetsWarning(t *testing.T) {
	const inArgs, inEnv = `"arg_secrets": {"PW": "pw"}, `, `"secrets": {"PW": "pw"}, `
	for _, c := range []struct {
		fields, want string
		strict       bool
	}{
		{inArgs + `"args": ["${SECRET:PW}", "${SECRET:-x}", "${SECRET:2}"]`, "", false},
		{inArgs + `"args": ["-p${SECRET:PASS}"]`, "has no key PASS", true},
		{inArgs + `"ready": {"command": ["/b", "${SECRET:PASS}"]}`, "has no key PASS", true},
		{inArgs + `"args": ["${PW}"]`, "write ${SECRET:PW}", true},
		{inArgs + inEnv + `"args": ["${PW}"]`, "", false},
		{inEnv + `"args": ["${SECRET:PW}"]`, "has no key PW", false},
		{inEnv + `"args": ["${SECRET:PASS}"]`, "", false},
	} {
		var spec sup.Spec
		text := `{"name": "app", "children": [{"id": "a", "command": "/bin/sh", ` + c.fields + `}]}`
		if err := json.Unmarshal([]byte(text), &spec); err != nil {
			t.Fatal(err)
		}
		prepared := spec.WithDefaults()
		messages, _ := Split(Of(&spec, &prepared, time.Time{}))
		if got := strings.Join(messages, "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", c.fields, got, c.want)
		}
		if strict := Strict(&spec, &prepared, time.Time{}); (len(strict) > 0) != c.strict {
			t.Errorf("%s: validate --strict finds %v", c.fields, strict)
		}
	}
}
