//go:build integration

package upgrade

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
)

// The tokens files of a cluster of version 5 keep working before and after the upgrade, until they are imported.
func TestUpgradeKeepsTokensFiles(t *testing.T) {
	t.Parallel()
	tokens := filepath.Join(t.TempDir(), "tokens.yaml")
	expect.NoError(t, os.WriteFile(tokens, []byte("[{name: root, role: admin, token: the-admin-secret}, {name: ci, role: operator, token: the-secret-of-ci}]"), 0o600))
	c := harness.New(t, harness.Config{Secrets: true, Servers: 1, Settings: "{admin: {tokens_file: " + tokens + "}, rpc: {agents: viewer}}"})
	c.Unpack("testdata/tokens.v5.tar.gz", c.Names()...)
	c.StartNodes(c.Names()...)
	const root, ci = "export SUPNODE_TOKEN=the-admin-secret; ", "export SUPNODE_TOKEN=the-secret-of-ci; "
	server, agent := c.Via("n1"), c.Via("n2")
	for _, at := range []*harness.Shell{server, agent} {
		at.Await(ci+"supnode logs app", "hello")
		at.Refuses("SUPNODE_TOKEN=guess supnode logs app", "token")
	}
	server.Refuses(root+"supnode token import "+tokens, "cluster upgrade")
	// References to secrets stay literal until the upgrade is final.
	const manifest = `{name: env, children: [{id: a, command: /bin/sh, args: [-c, "echo $TEXT; exec sleep 999"], secrets: {PW: pw}, env: {TEXT: "${PW}:$${OTHER}"}}]}`
	server.Run(ci+"echo hunter2 | supnode secrets put pw; echo '"+manifest+"' | supnode apply --watch 0 - 2>&1", "passed literally until")
	server.Await(ci+"supnode logs env", "${PW}:${OTHER}")
	server.Refuses(root+"supnode cluster upgrade", "TEXT of env/a")
	server.Run(root + "supnode cluster upgrade --expand-secrets; supnode restart env/a")
	server.Await(ci+"supnode logs env", "hunter2:${OTHER}")
	server.Refuses(root+"supnode token create new --role viewer", "token import")
	agent.Run(ci+"supnode logs app", "hello")

	server.Run(root+"supnode token import "+tokens, "tokens imported: 2")
	server.Run(ci+"supnode logs app", "hello")
	agent.Refuses(ci+"supnode ps", "is an agent")
	server.Run(root + "supnode token revoke ci")
	server.Refuses(ci+"supnode ps", "token")
}
