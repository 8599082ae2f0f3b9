//go:build integration

package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

func TestMain(m *testing.M) {
	if os.Getenv("COUNTER_MAIN") != "" {
		main()
	}
	os.Exit(m.Run())
}

func TestCountSurvivesKills(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for run := 1; run <= 3; run++ {
		cmd := exec.CommandContext(t.Context(), self)
		cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "COUNTER_MAIN=1"), t.Output()
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		line, _ := bufio.NewReader(out).ReadString('\n')
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it reports the kill
		if want := fmt.Sprintln("run", run); line != want {
			t.Fatalf("got %q, want %q", line, want)
		}
	}
}
