//go:build integration

package cli_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/machine"
)

func TestPerNodeCommandWithRecheck(t *testing.T) {
	machine.SkipIfShort(t)
	t.Parallel()
	c := supnodetest.New(t, 1, supnodetest.Agents(2), supnodetest.Config(func(cfg *node.Config) {
		cfg.LeaseTTL = 10 * time.Second
		cfg.Exec = node.ExecConfig{Enabled: true, Allow: []string{"/bin/sleep", "/bin/sh"}}
	}))
	names, dir := c.Names(), t.TempDir()
	first, second, third := string(names[0]), string(names[1]), string(names[2])
	c.Join(names[:2]...)
	run := func(stdin string, args ...string) string {
		t.Helper()
		var out bytes.Buffer
		if new(cli.Program).Run(t.Context(), append(args, "--addr", c.AdminURL(names[0])), cli.IO{In: strings.NewReader(stdin), Out: &out, Err: &out}) != 0 {
			t.Fatalf("%v: %s", args, &out)
		}
		return out.String()
	}
	shows := func(pattern string, args ...string) {
		t.Helper()
		c.Wait(pattern, func() bool { return regexp.MustCompile(pattern).MatchString(run("", args...)) })
		t.Log(run("", args...))
	}
	manifest := func(seconds int) string {
		return fmt.Sprintf(`{name: host, children: [{id: exp, per_node: true, command: /bin/sleep, args: ["%d"],
  ready: {command: [/bin/sh, -c, "test ! -e %s/$SUPNODE_CHILD"], timeout: 10s, recheck: 100ms, failures: 1}}]}`, seconds, dir)
	}
	if out := run(manifest(1000), "apply", "--dry-run", "-"); !strings.Contains(out, "exp@"+second) {
		t.Errorf("the dry run does not list the members:\n%s", out)
	}
	run(manifest(1000), "apply", "-")
	c.Join(names[2])
	shows("exp@"+third+" +running +"+third, "ps")

	run("", "nodes", "drain", second, "--wait")
	t.Log(run(manifest(2000), "apply", "-"))
	shows("exp@"+second+" +running +"+second, "ps")
	if out := run("", "sup", "export", "host"); !strings.Contains(out, "per_node: true") || strings.Contains(out, "exp@") {
		t.Errorf("the export does not declare the set:\n%s", out)
	}

	broken := filepath.Join(dir, "exp@"+first)
	if err := os.WriteFile(broken, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	shows("exp@"+first+" +running .*unready: exit status 1", "ps")
	shows("1 unready", "status")
	os.Remove(broken)
	run("", "wait", "host")

	if err := c.Node(names[2]).Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	shows("exp@"+third+" +pending", "ps")
	run("", "wait", "host")
	run("", "nodes", "remove", third)
	if out := run("", "ps"); strings.Contains(out, "exp@"+third) {
		t.Errorf("the member of the removed node remains:\n%s", out)
	}
}
