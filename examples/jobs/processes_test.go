//go:build integration

package main

import (
	"os"
	"testing"
	"time"

	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func TestReleasesAbortNoJobOnRealNodes(t *testing.T) {
	db, program := store(t.TempDir()), machine.Program(t, "examples/jobs")
	t.Setenv("JOBS_DIR", string(db))
	nodes := harness.Start(t, harness.Config{Binary: program, ShutdownTimeout: time.Minute,
		Timing: harness.Lease(500*time.Millisecond, 10*time.Second), Settings: "exec: null"})
	nodes.CLI("deploy")
	c, err := client.New(client.Config{Addrs: []string{nodes.Node("n1").Admin, nodes.Node("n2").Admin, nodes.Node("n3").Admin}})
	check(t, err)
	defer c.Close()
	wait := func(what string, holds func() bool) { await.True(t, what, holds) }
	rollOutReleases(t, db, c, wait, func(name supervisor.NodeName, version string) {
		nodes.Terminate(string(name))
		t.Setenv("JOBS_RELEASE", version)
		nodes.StartNodes(string(name))
	})
}
