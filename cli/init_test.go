//go:build integration

package cli_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli/internal/contexts"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

// user runs the program in a directory of its own, with contexts of its own.
type user struct {
	t   *testing.T
	dir string
}

func (u user) command(line string) *exec.Cmd {
	self, err := os.Executable()
	if err != nil {
		u.t.Fatal(err)
	}
	cmd := exec.Command(self, strings.Fields(line)...)
	cmd.Dir = u.dir
	cmd.Env = append(os.Environ(), asSupnode+"=1", contexts.DirEnv+"="+filepath.Join(u.dir, "contexts"),
		"SUPNODE_ADDR=", "SUPNODE_TOKEN=", "SUPNODE_CA_CERT=")
	return cmd
}

// try runs a command line and returns an error unless it succeeds and prints want.
func (u user) try(line, want string) error {
	out, err := u.command(line).CombinedOutput()
	if err != nil || !strings.Contains(string(out), want) {
		return fmt.Errorf("%s: %v; want %q in:\n%s", line, err, want, out)
	}
	return nil
}

func (u user) run(line, want string) {
	u.t.Helper()
	if err := u.try(line, want); err != nil {
		u.t.Fatal(err)
	}
}

func (u user) write(name, text string) {
	u.t.Helper()
	name = filepath.Join(u.dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o755)); err != nil {
		u.t.Fatal(err)
	}
}

func TestClusterFromInitRunsUploadsWithSecrets(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	u, base := user{t, t.TempDir()}, machine.Base(4)
	start := func(name string) {
		expect.NoError(t, cluster.Configure(filepath.Join(u.dir, "cluster", name, "supnode.yaml"), "cluster: {lease_ttl: 10s}"))
		process.Start(t, u.command("start --config cluster/"+name+"/supnode.yaml")).MustKeepRunning()
	}
	u.run(fmt.Sprintf("init n1=127.0.0.1:%d n2=127.0.0.1:%d n3=127.0.0.1:%d", base+1, base+2, base+3), "start --config cluster/n3/supnode.yaml")
	u.run("context use cluster", "")
	u.run(fmt.Sprintf("init a1=127.0.0.1:%d", base+4), "an agent")
	for _, name := range []string{"n1", "n2", "n3", "a1"} {
		start(name)
	}
	await.Nil(t, "all nodes to be up", func() error {
		out, err := u.command("nodes list").CombinedOutput()
		if strings.Count(string(out), " up ") != 4 {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
	u.write("app/job", "#!/bin/sh\necho \"$SUPNODE_NODE knows $PASSWORD\"\nexec sleep 1000\n")
	u.write("shop.yaml", "{name: shop, children: [{id: job, bundle: app, command: ./job, selector: {node: a1}, secrets: {PASSWORD: password}}]}")
	await.Nil(t, "the secret to be stored", func() error {
		put := u.command("secrets put password")
		put.Stdin = strings.NewReader("sesame")
		return put.Run()
	})
	u.run("apply --watch 0 shop.yaml", "applied")
	await.Nil(t, "the command's output", func() error { return u.try("logs shop/job", "a1 knows sesame") })
}
