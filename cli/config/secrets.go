package config

import (
	"slices"

	"github.com/supnode/supnode/internal/fileperm"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

type secretsBlock struct {
	KeyFile string `yaml:"key_file" doc:"File of keys that encrypt secrets, one per line in base64. Use the same file on every server. See docs/secrets.md."`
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
	if !slices.ContainsFunc(n.Servers, func(s node.Server) bool { return s.Name == n.Name }) {
		return
	}
	if n.RPC.Agents != sup.RoleViewer || l.in.Admin.TokensFile == "" {
		l.warn("%s: every agent can read all secrets by starting a child that names them; set admin.tokens_file and rpc.agents: viewer", field)
	}
	if n.Exec.Enabled && len(n.Exec.Users) == 0 {
		l.warn("%s: commands on this server run as supnode's user, so they can read the key and all secrets; set exec.users", field)
	}
}
