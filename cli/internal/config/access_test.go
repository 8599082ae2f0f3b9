package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Settings that grant unintended access are rejected or cause a warning.
func TestAccessControlSettings(t *testing.T) {
	dir := t.TempDir()
	tokens := writeTokens(t, "- {sha256: "+strings.Repeat("ab", 32)+", role: admin}\n")
	open := filepath.Join(dir, "open")
	if err := os.Mkdir(open, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(open, 0o777); err != nil {
		t.Fatal(err)
	}
	const admin = "  listen: 127.0.0.1:8101\n  insecure: false"
	for _, c := range []struct {
		name, old, new string
		wrong, warned  string
	}{
		{"an insecure API on loopback", admin, "  insecure: true", "", "any local user can control this cluster"},
		{"nothing at all", admin, "  listen: off", "admin.socket is required", ""},
		{"a socket for everybody", admin, "  listen: off\n  socket: a.sock\n  socket_mode: \"0666\"", "", "admin.socket_mode 0666: any local user"},
		{"a mode that is none", admin, "  socket: a.sock\n  socket_mode: \"rw\"", "invalid mode", ""},
		{"a path that is too long", admin, "  socket: " + strings.Repeat("x", 120), "the limit is 107 bytes", ""},
		{"commands that others may change", "/opt/**", open + "/*", "", open + " is writable by everybody"},
		{"one command and any environment", "/opt/**", "/opt/worker", "", "exec.allow without exec.deny_env"},
		{"a variable that is none", "  isolation: group\n", "  deny_env: [\"A=b\"]\n", "is not the name of a variable", ""},
	} {
		src := strings.Replace(good, c.old, c.new, 1)
		if src == good {
			t.Fatal(c.name)
		}
		cfg, err := parse("n1.yaml", []byte(src), dir)
		switch {
		case c.wrong != "" && (err == nil || !strings.Contains(err.Error(), c.wrong)):
			t.Errorf("%s: %v, want %q", c.name, err, c.wrong)
		case c.wrong == "" && (err != nil || !strings.Contains(strings.Join(cfg.Warnings, "\n"), c.warned)):
			t.Errorf("%s: %v, %+v, want %q", c.name, err, cfg, c.warned)
		}
	}
	// Outside loopback, an unauthenticated node port would bypass the tokens.
	src := strings.NewReplacer("127.0.0.1:7101", "10.0.0.1:7101", "127.0.0.1:7102", "10.0.0.2:7102", "127.0.0.1:7103", "10.0.0.3:7103",
		admin, "  tokens_file: "+tokens).Replace(strings.Replace(good, "  insecure: false", "  insecure: true", 1))
	if _, err := parse("n1.yaml", []byte(src), "/"); err == nil || !strings.Contains(err.Error(), "bypasses admin.tokens_file") {
		t.Errorf("%v", err)
	}
}
