package remote

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestLoginUsers(t *testing.T) {
	for _, c := range []struct{ flag, saved, configured, want string }{
		{"", "", "me", "root me"},
		{"", "", "ubuntu", "ubuntu root"},
		{"", "root", "ubuntu", "root ubuntu"},
		{"deploy", "root", "ubuntu", "deploy"},
	} {
		if got := strings.Join(loginUsers(c.flag, c.saved, c.configured, "me"), " "); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestRefusedUserIsNotAnUnreachableHost(t *testing.T) {
	for stderr, want := range map[string]bool{
		"ssh: connect to host n1 port 22: Connection refused":                     true,
		"me@n1: Permission denied (publickey).":                                   false,
		"Received disconnect from n1 port 22:2: Too many authentication failures": false,
	} {
		if got := isUnreachable(&sshError{255, stderr}); got != want {
			t.Errorf("%s: got %t", stderr, got)
		}
	}
}

func TestHostThatLosesTheLeaderReportsWhatItHasRead(t *testing.T) {
	for _, program := range []string{"timeout", "base64"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
	script, err := embedded.ReadFile("host.sh")
	if err != nil {
		t.Fatal(err)
	}
	functions, _, _ := strings.Cut(string(script), "\nreport arch ") // the rest needs root
	nodes := []sup.NodeInfo{{Name: "n1"}}
	for failing, want := range map[string]Membership{
		"nothing": {Nodes: nodes, KnowsRevocations: true},
		"nodes":   {},
		"cluster": {Nodes: nodes},
	} {
		dir := t.TempDir()
		supnode := `echo '{"nodes": [{"name": "n1"}]}'; [ "$1" != ` + failing + " ]"
		if err := os.WriteFile(filepath.Join(dir, "supnode"), []byte(supnode), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("sh", "-c", functions+"\nbin='sh supnode'; members socket", "host.sh", "n1")
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("members failed: %v\n%s", err, out)
		}
		got, err := parseReports(strings.Split(string(out), "\n")).membership()
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("if %s fails, the host reports %+v and the error %v, want %+v", failing, got, err, want)
		}
	}
}
