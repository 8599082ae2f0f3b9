package hostcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/contexts"
	"github.com/supnode/supnode/cli/internal/daemon"
	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/provision/rotation"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// tls returns the commands that create the files for rpc.tls.
func (c *command) tls() *cobra.Command {
	dir := "."
	cmd := &cobra.Command{
		Use: "init NODE[=HOST,…]…", Short: "Create node certificates and, if needed, a CA",
		Long: "Create NODE.pem and NODE-key.pem for each node, and ca.pem and ca-key.pem if they do not\n" +
			"exist. Existing files are never overwritten.\n\n" +
			"Each node needs ca.pem and its own certificate and key. Do not copy ca-key.pem to any node.",
		Example: "  supnode tls init --dir certs n1 n2 n3=10.0.0.3,n3.example.com",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return session.Usagef("NODE is missing; usage: %s", cmd.UseLine())
			}
			for _, arg := range args {
				switch name, _, _ := strings.Cut(arg, "="); {
				case !sup.NodeName(name).Valid():
					return session.Usagef("%s", sup.NodeName(name).Wrong())
				case name == rpc.CAName:
					return session.Usagef("%s and %s are reserved for the CA and created automatically; list only nodes",
						rpc.CAFile, rpc.CAKeyFile)
				}
			}
			if err := os.MkdirAll(dir, 0o700); err != nil {
				return err
			}
			if err := checkNotReplaced(dir); err != nil {
				return err
			}
			ca, err := rpc.LoadCA(dir)
			if errors.Is(err, fs.ErrNotExist) {
				ca, err = rpc.NewCA(dir, 0)
			}
			if err != nil {
				return err
			}
			for _, arg := range args {
				name, hosts, _ := strings.Cut(arg, "=")
				files, err := ca.IssueNode(dir, sup.NodeName(name), strings.FieldsFunc(hosts, func(r rune) bool { return r == ',' }), 0)
				if err == nil {
					err = daemon.ShareWithService(files.CA, files.Cert, files.Key)
				}
				if err != nil {
					return err
				}
				fmt.Fprintf(c.Out, "%s: tls: {ca: %s, cert: %s, key: %s}\n", name, files.CA, files.Cert, files.Key)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", dir, "output directory")
	return session.Group("tls", "Manage certificates for mutual TLS between nodes", cmd, c.renew())
}

// renew issues new node certificates.
func (c *command) renew() *cobra.Command {
	dir := "."
	cmd := &cobra.Command{
		Use: "renew [" + rpc.CAName + "] NODE…", Short: "Renew node or CA certificates, keeping their names and keys",
		Long: "Replace NODE.pem with a new certificate for the same names and the same key, signed with ca-key.pem. Copy it to the\n" +
			"node, which reloads it without a restart.\n" +
			"Certificates expire no later than the CA. List " + rpc.CAName +
			" first to renew the CA too, then copy ca.pem\nto every node. The old and new ca.pem are compatible.\n\n" +
			"For a cluster that init --ssh has set up, repeat that command to install the new files. It also renews the\n" +
			"certificates that expire within 65 days.",
		Example: "  supnode tls renew --dir certs n1 n2 n3\n  supnode tls renew --dir certs " + rpc.CAName + " n1 n2 n3",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return session.Usagef("NODE is missing; usage: %s", cmd.UseLine())
			}
			if err := checkNotReplaced(dir); err != nil {
				return err
			}
			ca, err := rpc.LoadCA(dir)
			if err != nil {
				return err
			}
			for _, name := range args {
				if !sup.NodeName(name).Valid() {
					return session.Usagef("%s", sup.NodeName(name).Wrong())
				}
				path, until, err := ca.Renew(sup.NodeName(name))
				if err == nil {
					err = daemon.ShareWithService(path)
				}
				if err != nil {
					return err
				}
				fmt.Fprintf(c.Out, "%s: %s is valid until %s\n", name, path, until.UTC().Format(time.RFC3339))
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", dir, "directory that holds the certificates")
	return cmd
}

// checkNotReplaced keeps commands from issuing certificates under a CA that the cluster has left behind.
func checkNotReplaced(dir string) error {
	f, _ := contexts.Load() // an unreadable file is no evidence
	saved := map[string]rotation.Connection{}
	for name, c := range f.Contexts {
		saved[name] = rotation.Connection{Addrs: c.Addrs, CA: c.CA}
	}
	return provision.CheckNotReplaced(dir, saved)
}
