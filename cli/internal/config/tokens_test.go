package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/internal/host/localpeer"
)

func writeTokens(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "tokens.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestTokensAreGivenPlainOrAsDigests(t *testing.T) {
	digest := admin.NewToken("", "", "another-long-secret").Digest
	file := writeTokens(t, fmt.Sprintf("- {token: a-long-enough-secret, role: viewer}\n- name: ci\n  role: operator\n  sha256: %X\n- {token: short, role: admin, name: boss}\n", digest))
	list, warnings, err := LoadTokens(file)
	if err != nil {
		t.Fatal(err)
	}
	want := []admin.Token{
		admin.NewToken("token 1", admin.Viewer, "a-long-enough-secret"),
		admin.NewToken("ci", admin.Operator, "another-long-secret"),
		admin.NewToken("boss", admin.Admin, "short"),
	}
	if diff := cmp.Diff(want, list); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{file + `: the token "boss" has fewer than 16 characters and could be guessed`}, warnings); diff != "" {
		t.Error(diff)
	}
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, warnings, _ := LoadTokens(file); len(warnings) != 2 || !strings.Contains(warnings[1], "readable by other users (mode 0644)") {
		t.Errorf("%q", warnings)
	}
}

func TestTokensFileErrorsHaveLocations(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"", "1:1: the file has no tokens: expected a list of {sha256, role, name}; create one with `supnode token new`"},
		{"[]\n", "1:1: the file has no tokens"},
		{"tokens: []\n", "1:1: "},
		{"- {token: x, role: root}\n", `1:20: "root" is not a role: expected viewer, operator or admin`},
		{"- {token: x}\n", `1:3: "" is not a role: expected viewer, operator or admin`},
		{"- {role: viewer}\n", "1:3: either sha256 (64 hexadecimal digits) or token is required"},
		{"- {role: viewer, token: x, sha256: ab}\n", "1:36: set token or sha256, not both"},
		{"- {role: viewer, sha256: abcd}\n", `1:26: "abcd" is not a SHA-256 digest: expected 64 hexadecimal digits`},
		{"- {role: viewer, token: a b}\n", "1:25: a token must be ASCII without spaces"},
		{"- {role: viewer, token: x}\n- {role: admin, token: x}\n", "2:3: duplicate of the token in entry 1"},
		{"- {role: viewer, tokn: x}\n", `1:18: unknown key "tokn"`},
	} {
		file := writeTokens(t, c.text)
		if _, _, err := LoadTokens(file); err == nil || !strings.HasPrefix(err.Error(), file+":"+c.want) {
			t.Errorf("%q\ngot  %v\nwant %s", c.text, err, c.want)
		}
	}
}

func TestTokensAllowNonLoopbackAdmin(t *testing.T) {
	file := writeTokens(t, "- {token: a-long-enough-secret, role: viewer}\n")
	src := strings.Replace(good, "  listen: 127.0.0.1:8101\n  insecure: false", "  listen: 0.0.0.0:8101\n  tokens_file: "+file, 1)
	c, err := parse("n1.yaml", []byte(src), "/")
	if err != nil {
		t.Fatal(err)
	}
	warnings := strings.Join(c.Warnings, "\n")
	if len(c.Admin.Tokens) != 1 || strings.Contains(warnings, "act as a node") == localpeer.Supported() || !strings.Contains(warnings, "without admin.tls") {
		t.Errorf("%+v, %q", c.Admin, c.Warnings)
	}
	cert, key := pair(t, t.TempDir(), "n1")
	c, err = parse("n1.yaml", []byte(strings.Replace(src, "exec:\n", "  tls: {cert: "+cert+", key: "+key+"}\nexec:\n", 1)), "/")
	if err != nil || len(c.Warnings) > 0 && localpeer.Supported() {
		t.Errorf("%v, %+v", err, c)
	}
	// Errors point into the tokens file.
	bad := writeTokens(t, "- {token: x, role: root}\n")
	_, err = parse("n1.yaml", []byte(strings.Replace(src, file, bad, 1)), "/")
	if want := "n1.yaml:21:16: " + bad + `:1:20: "root" is not a role`; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("%v, want %s", err, want)
	}
}
