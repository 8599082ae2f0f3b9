package supervisor_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// manifestWith returns a prepared manifest whose only child has the given fields and the secret PW.
func manifestWith(t testing.TB, fields string) sup.Spec {
	t.Helper()
	var s sup.Spec
	if err := json.Unmarshal([]byte(`{"name": "a", "children": [{"id": "b", "secrets": {"PW": "shop-db"}, `+fields+`}]}`), &s); err != nil {
		t.Fatal(err)
	}
	s, wrong := s.Prepared()
	if wrong != nil {
		t.Fatalf("%s: %v", fields, wrong)
	}
	return s
}

func hasFromFile(_ *sup.ChildSpec, variable string) bool { return variable == "FROM_FILE" }

func TestReferencesThatWouldBecomePasswordsAreRefused(t *testing.T) {
	for fields, want := range map[string]string{
		`"command": "/x", "env": {"A": "pg://u:${PW}@db"}`:                               "",
		`"command": "/x", "env": {"A": "$${TYPO} ${server.port} $HOME ${"}`:              "",
		`"command": "/x", "port": 80, "env": {"A": "${PORT}"}`:                           "",
		`"command": "/x", "files": {"f": {"content": ""}}, "env": {"A": "${FILES_DIR}"}`: "",
		`"command": "/x", "args": ["${OTHER}", "$${PW}"]`:                                "",
		`"command": "/x", "arg_secrets": {"A": "s"}, "args": ["${SECRET:A}"]`:            "",
		`"command": "/bin/sh", "args": ["-c", "x ${PW}"]`:                                "",
		`"command": "/bin/bash", "args": ["-euo", "pipefail", "-c", "--", "x ${PW}"]`:    "",
		`"image": "redis", "args": ["tini", "--", "busybox", "sh", "-ec", "x ${PW}"]`:    "",
		`"command": "/x", "env_secret": "e", "args": ["${OTHER}"]`:                       "",

		`"command": "/x", "env": {"A": "pg://u:${TYPO}@db"}`:           "${TYPO} in env.A",
		`"command": "/x", "env": {"A": "${PW:-hunter2}"}`:              "write ${PW} with secrets: {PW: shop-db}",
		`"command": "/x", "env": {"A": "${SECRET:PW}"}`:                "in env.A",
		`"command": "/x", "env": {"A": "${shop-db}"}`:                  "in env.A",
		`"command": "/x", "env": {"A": "\u0024{TYPO}"}`:                "in env.A",
		`"command": "/x", "env": {"A": "${PORT}"}`:                     "port: 8080",
		`"image": "redis", "args": ["--requirepass", "${PW}"]`:         "write ${SECRET:PW} with arg_secrets: {PW: shop-db}",
		`"image": "postgres", "args": ["-c", "password=${PW}"]`:        "in args",
		`"command": "/x", "args": ["${SECRET:PW}"]`:                    "in args",
		`"command": "/x", "arg_secrets": {"A": "s"}, "args": ["${A}"]`: "in args",
		`"command": "/x", "env_secret": "e", "args": ["${FROM_FILE}"]`: "in args",
		`"command": "/bin/sh", "args": ["-c", "x $0", "${PW}"]`:        "in args",
		`"command": "/bin/sh", "args": ["/start", "-c", "${PW}"]`:      "in args",
		`"behavior": "exec", "args": [{"command": "/x"}, 1, "${PW}"]`:  "in args",
	} {
		s := manifestWith(t, fields)
		p := s.CheckReferences(hasFromFile)
		if got := fmt.Sprint(p); (p == nil) != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("CheckReferences(%s) = %v, want %q", fields, p, want)
		}
	}
}

func TestEscapesAreRemovedOnlyWhereNoNodeDoes(t *testing.T) {
	written := manifestWith(t, `"command": "/bin/sh", "env": {"A": "$${PW} $${B} $$${C} $${"}, "args": ["-c", "$${PW}", "$${PW}"]`)
	a, _ := sup.ParseExecArgs(written.Unescaped().Children[0].Args)
	if got, want := fmt.Sprint(a.Env, a.Args), "map[A:$${PW} ${B} $${C} ${] [-c $${PW} ${PW}]"; got != want {
		t.Errorf("the stored env and args are %s, want %s", got, want)
	}
}

// Whatever a cluster has stored, its export is accepted and means the same.
func FuzzEscapedManifestMeansTheSame(f *testing.F) {
	for _, text := range []string{
		"${PW}", "$${PW} ${A} $${A} $$${", "${A:-${B}}", "${SECRET:A}${PORT}", "$${}", "$A", "$$A", "${A}", "$$",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		stored := manifestWith(t, `"command": "/x"`)
		stored.Children[0].Args = sup.Args(sup.ExecArgs{Command: "/x", Args: []string{text}, Env: map[string]string{"A": text}}, text)
		written := stored.Escaped()
		if p := written.CheckReferences(hasFromFile); p != nil {
			t.Errorf("the export of %q is refused: %v", text, p)
		}
		if why := written.Children[0].LoneVariable(); why != "" {
			t.Errorf("the export of %q is refused: %s", text, why)
		}
		if changes := stored.Diff(written.Unescaped()); len(changes) > 0 {
			t.Errorf("applying the export of %q makes the changes %v", text, changes)
		}
	})
}
