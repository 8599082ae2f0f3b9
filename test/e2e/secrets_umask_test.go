//go:build integration

package e2e

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func TestFilesDoNotDependOnTheUmask(t *testing.T) {
	t.Parallel()
	machine.NeedOtherUsers(t)
	c := harness.New(t, harness.Config{Nodes: 1, Settings: "exec: {users: [nobody], uploads: uploads}"})
	c.Node("n1").Wrapper = []string{"sh", "-c", `umask 077; exec "$@"`, "sh"}
	c.StartNodes("n1")
	out, err := c.TryCLI("run", "show", "--wait", "--dir", "/", "--files", "motd=content:hello", "--", "/bin/cat", "${FILES_DIR}/motd")
	if err != nil || strings.Contains(out, "denied") {
		t.Errorf("%v: %s", err, out)
	}
}
