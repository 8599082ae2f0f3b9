package runcmd

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Under a CI runner, both streams are pipes with and without a pipeline.
func TestPipelineIsRedirectedButARunnerIsNot(t *testing.T) {
	const isHelper = "SUPNODE_TEST_REDIRECTED"
	if os.Getenv(isHelper) != "" {
		fmt.Println(isRedirected(os.Stdout, os.Stderr))
		return
	}
	for suffix, want := range map[string]string{"; true": "false", "| cat": "true", "2>&1 | cat": "false"} {
		shell := exec.CommandContext(t.Context(), "/bin/sh", "-c", `"$0" -test.run=`+t.Name()+" "+suffix, os.Args[0])
		shell.Env = append(os.Environ(), isHelper+"=1")
		out, err := shell.Output()
		if got, _, _ := strings.Cut(string(out), "\n"); err != nil || got != want {
			t.Errorf("isRedirected() in %q = %q, %v, want %s", "supnode "+suffix, got, err, want)
		}
	}
}
