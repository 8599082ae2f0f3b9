//go:build linux

package envfile

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

func TestEnvFileFormat(t *testing.T) {
	for _, c := range []struct {
		text string
		want []string
		why  string
	}{
		{"", nil, ""},
		{"A=b\nC=d", []string{"A=b", "C=d"}, ""},
		{"# note\n; note\n\n  \t\nA=b # is no note\n", []string{"A=b # is no note"}, ""},
		{"  A = b c \t\r\nB=\n", []string{"A=b c", "B="}, ""},
		{"\ufeffA=b\n", []string{"A=b"}, ""},
		{"A=$B \\n ${C} 'd'\n", []string{`A=$B \n ${C} 'd'`}, ""},
		{`A="b \" \\ \$ \n c" ` + "\n", []string{`A=b " \ $ \n c`}, ""},
		{`A=' b \" "c" '` + "\n", []string{`A= b \" "c" `}, ""},
		{"A=\"-----BEGIN  \n  x=y\r\n#z\n\"\nB='1\n2'\n", []string{"A=-----BEGIN  \n  x=y\n#z\n", "B=1\n2"}, ""},
		{"A=''\nB=\"\"\n", []string{"A=", "B="}, ""},
		{"A=caf\xe9\n", []string{"A=caf\xe9"}, ""},
		{"A=1\nA=2\n", []string{"A=1", "A=2"}, ""},
		{"A=-x \\\n-Dy=1\\\n z=2\nB=\"1\\\n2\"\nC='1\\\n2'", []string{"A=-x -Dy=1 z=2", "B=12", "C=1\\\n2"}, ""},
		{"A=b\\\nC=d\\", []string{`A=b\`, `C=d\`}, ""},
		{"A=b=c\n", []string{"A=b=c"}, ""},

		{"A=b\nhunter2\n", nil, "line 2: missing ="},
		{"export A=1\nexport  B = 2\nexport=3\n", []string{"A=1", "B=2", "export=3"}, ""},
		{"A=\"1\" # a note\nB='2'\t#\n", []string{"A=1", "B=2"}, ""},
		{"A=\"1\"# no note\n", nil, "line 1: unexpected text after the closing quote"},
		{"\xff\xfeA\x00=\x001\x00\r\x00\n\x00B\x00=\x002\x00", []string{"A=1", "B=2"}, ""},
		{"A\x00=\x001\x00\n\x00", nil, "line 1, column 2: the line contains a NUL byte; if the file is in UTF-16"},
		{"=hunter2\n", nil, "line 1: invalid variable name"},
		{"1A=hunter2\n", nil, "line 1: invalid variable name"},
		{"A=b\n\nB='hunter2\n\n", nil, "line 3: unterminated quote"},
		{`A="hunter2" hunter3`, nil, "line 1: unexpected text after the closing quote"},
		{"A=\"1\n2\nhunter2\" x\n", nil, "line 1: unexpected text after the closing quote"},
		{"A=\"1\n2\"\nhunter2\n", nil, "line 3: missing ="},
		{"A=hun\x00ter2\n", nil, "line 1, column 6: the line contains a NUL byte"},
		{"A='\nhun\x00ter2'\n", nil, "line 2, column 4: the line contains a NUL byte"},
		{"\ufeffA=gr\xfc\xdfe\r\n", []string{"A=gr\xfc\xdfe"}, ""},
		{"\nSUPNODE_NODE_ID=hunter2\n", nil, "line 2: SUPNODE_NODE_ID is set by supnode"},
	} {
		env, err := Parse([]byte(c.text), func(int, string) {})
		switch {
		case c.why == "":
			if d := cmp.Diff(c.want, env); d != "" || err != nil {
				t.Errorf("%q: %v %s", c.text, err, d)
			}
		case err == nil || !strings.HasPrefix(err.Error(), c.why) || strings.Contains(err.Error(), "hunter"):
			t.Errorf("%q: %v, want %s", c.text, err, c.why)
		}
	}
}

func FuzzEnvFile(f *testing.F) {
	f.Add([]byte("A='\"\nB=\"\\\"\n#\r\n\x00=\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		env, err := Parse(text, func(int, string) {})
		if err != nil {
			return
		}
		for _, entry := range env {
			if name, _, ok := strings.Cut(entry, "="); !ok || !isEnvName(name) || strings.Contains(entry, "\x00") {
				t.Errorf("%q", entry)
			}
		}
	})
}

func TestReadErrorsSuggestRemedy(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	pipe := filepath.Join(dir, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		filepath.Join(dir, "none"): "none does not exist on this node; create it, or pin the child to a node that has it",
		dir:                        "not a regular file",
		pipe:                       "not a regular file",
		"/dev/zero":                "not a regular file",
		write("large", "A="+strings.Repeat("x", MaxSize)): "larger than 1048576 bytes",
		write("bad", "A=1\nhunter2\n"):                    "bad, line 2: missing =; write NAME=VALUE",
	} {
		if _, err := Read(path, nil); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
	unreadable := write("unreadable", "A=1")
	if err := os.Chmod(unreadable, 0); err != nil {
		t.Fatal(err)
	}
	runtime.LockOSThread() // never unlocked, so the thread without capabilities is discarded
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Skip("needs capset, so that root cannot read every file: ", err)
	}
	if _, err := Read(unreadable, nil); err == nil || !strings.Contains(err.Error(), "cannot be read by supnode's user") {
		t.Errorf("%v", err)
	}
}

func TestEnvFileWarnings(t *testing.T) {
	for text, want := range map[string]string{
		"A=hunter2 # comment": "after #",
		"A=$PATH:/hunter2":    "not expanded",
		`A="${hunter2}"`:      "not expanded",
		"A=~/hunter2":         "not expanded",
		`A="hunter\n2"`:       "dotenv",
		"export\tA=b":         "",
		`A=hunter\ 2`:         "backslashes",
		"A=hunter2\\\nB=1":    "backslashes",
		"A=\"hunter2\nB=2\"":  "closing quote",
		`A='$B \ # c'`:        "",
		`A="\$B" # comment`:   "",
		"A=#fff\nB=a#b$1":     "",
	} {
		got := ""
		_, err := Parse([]byte(text), func(_ int, problem string) { got += problem })
		if err != nil || !strings.Contains(got, want) || want == "" && got != "" || strings.Contains(got, "hunter") {
			t.Errorf("%q: warned %q (%v), want %q", text, got, err, want)
		}
	}
}
