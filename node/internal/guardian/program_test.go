//go:build linux

package guardian

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestResolveRefusesScriptsThatCannotStart(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct{ name, text, path, want string }{
		{"empty", "", "/bin", "has no #! line"},
		{"plain.sh", "sleep 1\n", "/bin", "has no #! line"},
		{"registered.go", "package main\n", "/bin", ""},
		{"missing", "#!/usr/bin/env no-such-program\n", "/bin:/usr/bin", "script for no-such-program, which is not in PATH"},
		{"present", "#!/usr/bin/env sh\n", "/bin", ""},
		{"relative", "#!/usr/bin/env tsx\n", "node_modules/.bin:/bin", ""},
		{"options", "#!/usr/bin/env -S sh -e\n", "/bin", ""},
	} {
		file := filepath.Join(dir, c.name)
		if err := os.WriteFile(file, []byte(c.text), 0o755); err != nil {
			t.Fatal(err)
		}
		_, err := Program{Command: file}.resolve(Allow{dir + "/*"}, []string{"PATH=" + c.path})
		switch {
		case (err == nil) != (c.want == ""):
			t.Errorf("resolving the script %s returned %v, want an error: %t", c.name, err, c.want != "")
		case err != nil && !strings.Contains(err.Error(), c.want):
			t.Errorf("resolving the script %s returned %q, want an error that contains %q", c.name, err, c.want)
		}
	}
}

func TestAllowGlobs(t *testing.T) {
	for _, c := range []struct {
		glob, path string
		permits    bool
	}{
		{"/usr/bin/*", "/usr/bin/env", true},
		{"/usr/bin/*", "/usr/bin/a/b", false},
		{"/usr/bin/*", "/usr/bin", false},
		{"/usr/*/env", "/usr/bin/env", true},
		{"/usr/bin/py*", "/usr/bin/python3", true},
		{"/usr/bin/py*", "/usr/bin/perl", false},
		{"/opt/**", "/opt/a", true},
		{"/opt/**", "/opt/a/b/c", true},
		{"/opt/**", "/optional/a", false},
		{"/opt/**/bin/*", "/opt/bin/x", true},
		{"/opt/**/bin/*", "/opt/a/b/bin/x", true},
		{"/opt/**/bin/*", "/opt/a/b/bin/x/y", false},
		{"/**", "/a/b", true},
		{"/usr/bin/env", "/usr/bin/env", true},
		{"/usr/bin/env", "/usr/bin/env2", false},
	} {
		if err := (Allow{c.glob}).Check(); err != nil {
			t.Error(err)
		}
		if got := (Allow{c.glob}).Permits(c.path); got != c.permits {
			t.Errorf("%s permits %s: %v", c.glob, c.path, got)
		}
	}
	if (Allow{}).Permits("/bin/sh") {
		t.Error("an empty allowlist permits a command")
	}
	for _, bad := range []string{"usr/bin/*", "/opt/a**", "/opt/[a"} {
		if err := (Allow{bad}).Check(); err == nil || !strings.Contains(err.Error(), bad) {
			t.Errorf("checking the glob %q returned %v, want an error that names it", bad, err)
		}
	}
}

func TestSymlinkDoesNotBypassAllowlist(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(dir, "innocent")
	if err := os.Symlink("/bin/sh", link); err != nil {
		t.Fatal(err)
	}
	sh, err := filepath.EvalSymlinks("/bin/sh")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := (Program{Command: link}).resolve(Allow{dir + "/*"}, nil); err == nil || !strings.Contains(err.Error(), sh) {
		t.Errorf("through a link: %v", err)
	}
	file, err := (Program{Command: "innocent"}).resolve(Allow{sh}, []string{"PATH=relative:" + dir})
	if err != nil || file != sh {
		t.Errorf("resolving a link to an allowed program gives %q, %v; want %q", file, err, sh)
	}
}

// Globs may contain symbolic links, such as /bin or a deployment's "current".
func TestAllowlistFollowsSymlinks(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	release, current := filepath.Join(dir, "releases", "42"), filepath.Join(dir, "current")
	file, open := filepath.Join(release, "bin", "worker"), filepath.Join(dir, "open")
	for _, err := range []error{
		os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte("#!/bin/sh\n"), 0o755), os.Symlink("releases/42", current),
		os.Mkdir(open, 0o755), os.Chmod(open, 0o777), os.Symlink(release, filepath.Join(open, "current")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	command := filepath.Join(current, "bin", "worker")
	for glob, permits := range map[string]bool{
		command: true, current + "/bin/*": true, current + "/**": true, dir + "/*/bin/worker": false,
		open + "/current/bin/worker": false, // any user can replace the link
		dir + "/gone/worker":         false,
	} {
		switch got, err := (Program{Command: command}).resolve(Allow{glob}, nil); {
		case (err == nil) != permits:
			t.Errorf("resolve with the glob %s returned %v, want permitted = %t", glob, err, permits)
		case permits && got != file:
			t.Errorf("resolve with the glob %s returned %q, want %q", glob, got, file)
		}
	}
}

// Since Ubuntu 25.10, the coreutils in /usr/bin are links into /usr/lib.
func TestAllowlistWithLinkedPrograms(t *testing.T) {
	usr := t.TempDir()
	link, file := usr+"/bin/sleep", usr+"/lib/sleep"
	err := errors.Join(os.Mkdir(usr+"/bin", 0o755), os.Mkdir(usr+"/lib", 0o755),
		os.WriteFile(file, []byte("#!/bin/sh\n"), 0o755), os.Symlink(file, link))
	if err != nil {
		t.Fatal(err)
	}
	for glob, permits := range map[string]bool{usr + "/bin/*": false, link: true, usr + "/**": true} {
		if _, err := (Program{Command: link}).resolve(Allow{glob}, nil); (err == nil) != permits {
			t.Errorf("resolve with the glob %s returned %v, want permitted = %t", glob, err, permits)
		}
	}
}

func TestParseProgram(t *testing.T) {
	for _, c := range []struct{ args, text string }{
		{``, "needs an argument"},
		{`{"command": "/a"} | {"command": "/b"}`, "a string or a number"},
		{`"sleep 1"`, "must be an object"},
		{`{"args": ["x"]}`, "needs a command"},
		{`{"command": "/a", "args": "x"}`, "args[0].args"},
		{`{"command": "/a", "env": {"A=B": "c"}}`, "A=B"},
		{`{"command": "/a", "dir": "b"}`, "relative"},
		{`{"command": "/a\u0000"}`, "NUL"},
		{`{"command": "/a", "env": {"SUPNODE_CHILD": "x"}}`, "SUPNODE_CHILD"},
	} {
		var args []json.RawMessage
		for part := range strings.SplitSeq(c.args, " | ") {
			if part != "" {
				args = append(args, json.RawMessage(part))
			}
		}
		if _, err := ParseProgram(args); err == nil || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v, want %q", c.args, err, c.text)
		}
	}
}
