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
		`"arg_secrets": {"A": "db"}`:                   "",
		`"arg_secrets": {"A}": "db"}`:                  `arg_secrets: "A}" is not a valid name`,
		`"arg_secrets": {"A": "hunter2!"}`:             "arg_secrets.A: invalid secret name",
		`"secrets": {"A=B": "db"}`:                     `secrets: "A=B" is not a valid variable name`,
		`"secrets": {"SUPNODE_NODE": "db"}`:            "secrets.SUPNODE_NODE: SUPNODE_NODE is reserved",
		`"secrets": {"PORT": "db"}, "port": 80`:        "secrets.PORT: PORT is reserved",
		`"secrets": {"A": "db"}, "env": {"A": "1"}`:    "secrets.A: A is also set in env",
		`"secrets": {"A": "postgres://me:hunter2@db"}`: "secrets.A: invalid secret name",
	} {
		switch got := firstError(t, fields); {
		case !strings.HasPrefix(got, want) || want == "" && got != "":
			t.Errorf("validating %s: got the error %q, want %q", fields, got, want)
		case strings.Contains(got, "hunter2"):
			t.Errorf("validating %s: got the error %q, want it not to reveal the password", fields, got)
		}
	}
}

func TestValidateFiles(t *testing.T) {
	for fields, want := range map[string]string{
		`"files": {"a/b": {"content": "", "mode": "644"}}, "dir": "${FILES_DIR}/a"`: "",
		`"dir": "${FILES_DIR}/a"`:                                                      `dir: "${FILES_DIR}/a" is a relative path`,
		`"files": ["a"]`:                                                               "files: must be an object",
		`"files": {"../a": {"content": ""}}`:                                           `files: "../a" is not a relative path`,
		`"files": {"/etc/a": {"content": ""}}`:                                         `files: "/etc/a" is not a relative path`,
		`"files": {"a": {"content": ""}, "a/b/c": {"content": ""}}`:                    `files.a/b/c: is inside "a"`,
		`"files": {"a": "text"}`:                                                       "files.a: a file must be an object",
		`"files": {"a": {"content": "", "secret": "db"}}`:                              "files.a: set exactly one of",
		`"files": {"a": {"from": "./a"}}`:                                              `files.a.from: "./a" is not a digest`,
		`"files": {"a": {"secret": "a b"}}`:                                            "files.a.secret: invalid secret name",
		`"files": {"a": {"content": "", "mode": "4755"}}`:                              `files.a.mode: "4755" is not a valid mode`,
		`"files": {"a": {"content": "` + strings.Repeat("x", maxFileContent+1) + `"}}`: "files: the contents add up to 16385 bytes",
	} {
		if got := firstError(t, fields); !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("validating %.80s: got the error %q, want %q", fields, got, want)
		}
	}
}

func TestSecretNamesIncludeFilesAndEmptySets(t *testing.T) {
	var s Spec
	err := json.Unmarshal([]byte(`{"name": "app", "children": [
		{"id": "a", "command": "true", "secrets": {"A": "one"}, "files": {"k": {"\u0073ecret": "two"}}},
		{"id": "e", "command": "true", "arg_secrets": {"A": "four"}},
		{"id": "b", "behavior": "go", "args": [{"files": {"k": {"secret": "data"}}}]},
		{"id": "c", "count": 0, "supervisor": {"children": [{"id": "d", "command": "true", "files": {"k": {"secret": "three"}}}]}}]}`), &s)
	s, wrong := s.Prepared()
	switch got := strings.Join(s.SecretNames(), " "); {
	case err != nil || wrong != nil:
		t.Errorf("the manifest is invalid: %v, %v", err, wrong)
	case got != "four one three two":
		t.Errorf(`SecretNames() = %q, want "four one three two"`, got)
	}
}
