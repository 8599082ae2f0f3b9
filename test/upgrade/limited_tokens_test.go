//go:build integration

package upgrade

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func TestNoReleaseOrRecoveryWidensALimitedToken(t *testing.T) {
	t.Parallel()
	old, now, dir := buildReleased(t), machine.Program(t, "cmd/supnode"), t.TempDir()
	tokens := filepath.Join(dir, "tokens.yaml")
	expect.NoError(t, os.WriteFile(tokens, []byte("[{name: root, role: admin, token: the-admin-secret}]"), 0o600))
	c := harness.New(t, harness.Config{Binary: old, Servers: 3, Settings: "{admin: {tokens_file: " + tokens + "}}"})
	const root, limited = "export SUPNODE_TOKEN=the-admin-secret; ", "export SUPNODE_TOKEN=$(cat token); "
	n1 := c.Node("n1")
	use := func(binary string, names ...string) *harness.Shell {
		for _, name := range names {
			c.Node(name).Binary = binary
		}
		return c.Via("n1")
	}
	// It overwrites the files, because a node refuses a data directory whose files have other inodes.
	putBack := func(saved string) { c.Run("rm -rf " + n1.Data + "/snapshots && cp -a " + saved + "/. " + n1.Data) }
	c.StartNodes(c.Names()...)
	c.Via("n1").Run(root + "supnode token create first --role viewer && supnode run other -- /bin/sleep 1000")
	c.Kill(c.Names()...)
	earlier := filepath.Join(dir, "earlier")
	c.Run("cp -a " + n1.Data + " " + earlier)

	shell, cli := use(now, c.Names()...), "BINARY="+now+"; "
	c.StartNodes(c.Names()...)
	const create = "supnode token create ci --role operator --app shop --data > token"
	shell.Refuses(cli+root+create, "cluster upgrade")
	shell.Await(cli + root + "supnode cluster upgrade")
	shell.Run(cli + root + create + " && supnode snapshot save backup")
	isLimited := func() {
		t.Helper()
		shell.Await(cli+limited+"echo value | supnode secrets put shop.key", "stored")
		shell.Refuses(cli+limited+"supnode logs other", "is limited to shop")
		shell.Run(cli+root+"supnode token list", "APPS", "(all)", "Token ci is limited to:", "shop.key")
	}
	isLimited()
	c.Kill(c.Names()...)
	later := filepath.Join(dir, "later")
	c.Run("cp -a " + n1.Data + " " + later)

	// The earlier release reads the saved view, and drops the field that it does not know.
	putBack(earlier)
	c.Run("cp " + later + "/view " + n1.Data)
	use(old, "n1")
	c.Must(n1.Start())
	shell.Await(root + "supnode raft peers")
	for _, command := range []string{"raft peers", "logs other", "stop other", "token list"} {
		shell.Refuses(limited+"supnode "+command, `token "ci" has the limited role`)
	}
	c.Kill("n1")
	shell.Refuses("BINARY=" + old + "; supnode raft recover " + n1.Data + " --yes --from backup")

	use(now, "n1")
	for _, from := range []string{"--lost n2,n3", "--from backup"} {
		putBack(later)
		shell.Run(cli + "supnode raft recover " + n1.Data + " --yes " + from)
		c.Must(n1.Start())
		isLimited()
		c.Kill("n1")
	}
}
