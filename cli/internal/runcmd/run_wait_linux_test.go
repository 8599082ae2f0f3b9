package runcmd

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Under a CI runner and under sshd, both streams are pipes with and without a pipeline.
func TestPipelineIsRedirectedButARunnerIsNot(t *testing.T) {
	const isHelper = "SUPNODE_TEST_REDIRECTED"
	if os.Getenv(isHelper) != "" {
		fmt.Println(isRedirected(os.Stdout, os.Stderr))
		return
	}
	for _, c := range []struct{ env, suffix, want string }{
		{"CI=true", "; true", "false"},
		{"CI=true", "| cat", "true"},
		{"CI=true", "2>&1 | cat", "false"},
		{"CI=true SSH_CONNECTION=client", "; true", "true"},
		{"", "; true", "true"},
		{"", "2>&1", "false"},
	} {
		shell := exec.CommandContext(t.Context(), "/bin/sh", "-c", c.env+` "$0" -test.run=`+t.Name()+" "+c.suffix, os.Args[0])
		shell.Env = append(os.Environ(), isHelper+"=1", "CI=", "SSH_CONNECTION=")
		out, err := shell.Output()
		if got, _, _ := strings.Cut(string(out), "\n"); err != nil || got != c.want {
			t.Errorf("isRedirected() in %q = %q, %v, want %s", c.env+" supnode "+c.suffix, got, err, c.want)
		}
	}
}
