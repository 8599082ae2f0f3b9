package remote

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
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

func TestHostReportsNodesOnlyWithTheRevocations(t *testing.T) {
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
	for failing, wantReports := range map[string]bool{"nothing": true, "nodes": false, "cluster": false} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "supnode"), []byte(`echo {}; [ "$1" != `+failing+" ]"), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("sh", "-c", functions+"\nbin='sh supnode'; members socket", "host.sh", "n1")
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("members failed: %v\n%s", err, out)
		}
		for _, report := range []string{"@nodes", "@cluster"} {
			if got := strings.Contains(string(out), report); got != wantReports {
				t.Errorf("if %s fails, the output has %s: %t, want %t", failing, report, got, wantReports)
			}
		}
	}
}
