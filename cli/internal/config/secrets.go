package config

import (
	"os"
	"slices"

	"github.com/supnode/supnode/internal/host/fileperm"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

type secretsBlock struct {
	KeyFile string `yaml:"key_file" doc:"File of keys that encrypt secrets, one per line in base64. Use the same file on every server. See docs/guides/secrets.md."`
}

func (l *loader) secrets() {
	const field = "secrets.key_file"
	if l.in.Secrets.KeyFile == "" {
		return
	}
	n := &l.out.Node
	n.Secrets.KeyFile = l.abs(field, l.in.Secrets.KeyFile)
	if _, err := secret.ReadKeyring(n.Secrets.KeyFile); err != nil {
		l.errorf(field, "%s: %s", field, err)
	}
	for _, why := range []string{fileperm.Readable(n.Secrets.KeyFile), fileperm.Changeable(n.Secrets.KeyFile)} {
		if why != "" {
			l.warn("%s: %s", field, why)
		}
	}
}

// warnOfExposure warns if agents or commands can read secrets or upload code.
func (l *loader) warnOfExposure() {
	n := l.out.Node
	isServer := slices.ContainsFunc(n.Servers, func(s node.Server) bool { return s.Name == n.Name })
	if !isServer || n.Secrets.KeyFile == "" && n.Exec.Uploads == "" {
		return
	}
	const operators = "agents are operators: they can read every secret and run any code on nodes with exec.uploads; "
	if l.in.Admin.TokensFile == "" {
		l.warn(operators + "set admin.tokens_file")
	} else if n.RPC.Agents != sup.RoleViewer {
		l.warn(operators + "set rpc.agents: viewer")
	}
	if n.Exec.Enabled && len(n.Exec.Users) == 0 && n.Exec.Accounts == "" && !hasAccounts(n.DataDir) {
		l.warn("exec.users is empty: commands on this server run as supnode's user, so whoever starts them can read " +
			"every secret and key and control the cluster; set exec.users, or on an installed host run /usr/share/supnode/setup-accounts")
	}
}

// hasAccounts reports whether the node is the packaged service, and that gives apps accounts of their own.
func hasAccounts(dataDir string) bool {
	_, err := os.Stat("/etc/systemd/system/supnode.service.d/accounts.conf")
	return err == nil && dataDir == "/var/lib/supnode"
}
