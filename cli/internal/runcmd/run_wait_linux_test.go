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
	for _, c := range []struct{ ci, suffix, want string }{
		{"true", "; true", "false"},
		{"true", "| cat", "true"},
		{"true", "2>&1 | cat", "false"},
		{"", "; true", "true"},
		{"", "2>&1", "false"},
	} {
		shell := exec.CommandContext(t.Context(), "/bin/sh", "-c", `"$0" -test.run=`+t.Name()+" "+c.suffix, os.Args[0])
		shell.Env = append(os.Environ(), isHelper+"=1", "CI="+c.ci)
		out, err := shell.Output()
		if got, _, _ := strings.Cut(string(out), "\n"); err != nil || got != c.want {
			t.Errorf("isRedirected() in %q with CI=%q = %q, %v, want %s", "supnode "+c.suffix, c.ci, got, err, c.want)
		}
	}
}
