//go:build integration

package upgrade

import (
	"os"

	"github.com/supnode/supnode/test/harness"
)

// adminToken is stored in the fixtures from format 7 on.
const adminToken = "the-admin-secret"

const storedTokens = `- {name: root, role: admin, token: ` + adminToken + `}
- {name: monitor, role: viewer, token: the-secret-of-monitor}
- {name: former, role: operator, token: the-revoked-secret}
`

// configureTokensFile is only for the node that writes a fixture. The node that opens it has no such
// file, so it can know the tokens only from the data.
func configureTokensFile(c *harness.Cluster) {
	path := c.Write("tokens.yaml", storedTokens)
	c.Must(os.Chmod(path, 0o600))
	c.Must(c.Node("n1").Configure("admin: {tokens_file: " + path + "}"))
}

// writeTokens stores two tokens, and revokes a third. The first change imports the tokens file.
func writeTokens(shell *harness.Shell) {
	shell.Run("supnode token rm former", "now stores its tokens")
}

func checkTokens(shell *harness.Shell) {
	shell.Helper()
	shell.Run("supnode token list", "root", "monitor")
	shell.Run("SUPNODE_TOKEN=the-secret-of-monitor supnode ps", "shop")
	shell.Refuses("SUPNODE_TOKEN=the-secret-of-monitor supnode children stop shop/web", "viewer")
	shell.Refuses("SUPNODE_TOKEN=the-revoked-secret supnode ps", "unknown token")
	shell.Refuses("SUPNODE_TOKEN= supnode ps", "token")
}
