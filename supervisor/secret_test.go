package supervisor

import (
	"encoding/json"
	"strings"
	"testing"
)

// firstError validates a child that is written in JSON.
func firstError(t *testing.T, fields string) string {
	t.Helper()
	var c ChildSpec
	if err := json.Unmarshal([]byte(`{"id": "web", "command": "true", `+fields+`}`), &c); err != nil {
		t.Fatal(err)
	}
	if wrong := c.WithDefaults().Validate(); len(wrong) > 0 {
		return wrong[0].Location + ": " + wrong[0].Message
	}
	return ""
}

func TestValidateSecrets(t *testing.T) {
	for fields, want := range map[string]string{
		`"secrets": {"A": "db", "B": "db"}`:            "",
		`"secrets": {"A=B": "db"}`:                     `secrets: "A=B" is not a valid variable name`,
		`"secrets": {"SUPNODE_NODE": "db"}`:            "secrets.SUPNODE_NODE: SUPNODE_NODE is reserved",
		`"secrets": {"PORT": "db"}, "port": 80`:        "secrets.PORT: PORT is reserved",
		`"secrets": {"A": "db"}, "env": {"A": "1"}`:    "secrets.A: A is also set in env",
		`"secrets": {"A": "postgres://me:hunter2@db"}`: "secrets.A: invalid secret name",
	} {
		if got := firstError(t, fields); !strings.HasPrefix(got, want) || want == "" && got != "" || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %q, want %q", fields, got, want)
		}
	}
}
