package dev

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/supnode/supnode/cli/internal/shell"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/host/localpeer"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Files beside the config files of a cluster that needs credentials.
const (
	tokenFile  = "admin.token"
	tokensFile = "tokens.yaml"
)

// nodeEnv returns the additional environment of the nodes. Under sudo, they admit the user who ran it.
func (c *cluster) nodeEnv() []string {
	return append([]string{localpeer.GuestVariable + "=" + os.Getenv("SUDO_UID")}, c.Env...)
}

// makeCredentials creates a token and certificates, unless the directory has them. They keep other users
// out where the kernel does not say whose a connection is.
func (c *cluster) makeCredentials() error {
	path := filepath.Join(c.Dir, tokenFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		text = []byte(rand.Text() + "\n")
		err = os.WriteFile(path, text, 0o600)
	}
	if err != nil {
		return err
	}
	c.token = strings.TrimSpace(string(text))
	list := fmt.Appendf(nil, "- {name: dev, role: admin, sha256: %q}\n", auth.Hash(c.token))
	if err := os.WriteFile(filepath.Join(c.Dir, tokensFile), list, 0o600); err != nil {
		return err
	}
	var ca *rpc.CA
	if c.lacks(rpc.CAFile) {
		ca, err = rpc.NewCA(c.Dir, 0)
	} else {
		ca, err = rpc.LoadCA(c.Dir)
	}
	for _, m := range c.members {
		if err == nil && c.lacks(m.name+".pem") {
			_, err = ca.IssueNode(c.Dir, sup.NodeName(m.name), nil, 0)
		}
	}
	return err
}

func (c *cluster) lacks(file string) bool {
	_, err := os.Stat(filepath.Join(c.Dir, file))
	return errors.Is(err, fs.ErrNotExist)
}

// explainToken says how clients get the token, if there is one. Arguments would show it to other users.
func (c *cluster) explainToken() {
	if c.token != "" {
		fmt.Fprintf(c.Out, "This system cannot tell its users apart on a port, so clients need a token. In another terminal, first run:\n\n"+
			"  export SUPNODE_TOKEN=$(cat %s)\n\n", shell.Quote(filepath.Join(c.Dir, tokenFile)))
	}
}
