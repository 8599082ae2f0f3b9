package supervisor

import (
	"encoding/json"
	"strings"
	"testing"
)

// Shell syntax in a command gets a warning, because commands are not run by a shell.
func TestShellSyntaxWarns(t *testing.T) {
	for args, want := range map[string]string{
		`{"command": "app", "args": ["--port", "$PORT"]}`:                                 `$PORT in args of "w"`,
		`{"command": "app", "args": ["${FILES_DIR}/a"]}`:                                  `${FILES_DIR} in args`,
		`{"command": "app", "args": ["${FILES_DIR}/a"], "files": {"a": {"content": ""}}}`: "",
		`{"command": "app", "args": ["--url=http://${host}:80"]}`:                         `${host} in args`,
		`{"command": "app", "args": ["--home", "%(ENV_HOME)s"]}`:                          `%(ENV_HOME)s in args`,
		`{"command": "app", "args": ["a", ">", "/tmp/log"]}`:                              `> in args`,
		`{"command": "app", "args": ["a", "2>&1", "|", "tee"]}`:                           `2>&1 in args`,
		`{"command": "app", "env": {"PATH": "/opt/app/bin:$PATH"}}`:                       `$PATH in env.PATH`,
		`{"command": "/bin/sh", "args": ["-c", "app $PORT"], "env": {"A": "$B"}}`:         `$B in env.A`,
		`{"command": "/bin/sh", "args": ["-c", "$HOME/app --port $PORT"]}`:                "",
		`{"command": "awk", "args": ["{print $NF}", "s/x$/y/", "$1"]}`:                    "",
		`{"command": "app", "args": ["price>5", "a&b"], "env": {"KEY": "x$YZ"}}`:          "",
	} {
		child := ChildSpec{ID: "w", Behavior: ExecBehavior, Args: []json.RawMessage{json.RawMessage(args)}}
		for _, s := range []Spec{{Children: []ChildSpec{child}}, {Strategy: SimpleOneForOne, ChildTemplate: &child}} {
			got := strings.Join(s.Warnings(), "\n")
			if s.ChildTemplate != nil {
				got = strings.ReplaceAll(got, `"child_template"`, `"w"`)
			}
			if !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Errorf("%s: %q, want %q", args, got, want)
			}
		}
	}
}
