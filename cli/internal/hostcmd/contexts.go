package hostcmd

import (
	"cmp"
	"encoding/pem"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/contexts"
	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/internal/textutil/pemfile"
)

// useIfFirst makes a new context current, unless commands without flags already mean another
// cluster: a current context, or the node of this machine.
func useIfFirst(f *contexts.File, name string) {
	if f.Current == "" && len(f.Contexts) == 0 && !provision.NodeHasRun(session.ServiceConfig) {
		f.Current = name
	}
}

func (c *command) contexts() *cobra.Command {
	use := &cobra.Command{
		Use: "use CONTEXT", Short: "Send later commands to a saved cluster", Args: session.Takes("CONTEXT"),
		Long: "Make a context the current one. The built-in context " + contexts.Local + " is " + httpclient.DefaultAddr + ".",
		RunE: func(_ *cobra.Command, args []string) error {
			return c.changeContexts(func(f *contexts.File) error {
				_, err := f.Get(args[0])
				f.Current = args[0]
				return err
			})
		},
	}
	rm := &cobra.Command{
		Use: "rm CONTEXT", Short: "Forget a saved cluster; the cluster keeps running", Args: session.Takes("CONTEXT"),
		RunE: func(_ *cobra.Command, args []string) error {
			return c.changeContexts(func(f *contexts.File) error {
				if args[0] == contexts.Local {
					return fmt.Errorf("the context %s is built in", contexts.Local)
				}
				_, err := f.Get(args[0])
				delete(f.Contexts, args[0])
				if f.Current == args[0] {
					f.Current = ""
				}
				return err
			})
		},
	}
	return session.Group("context", "Save and select clusters", c.listContexts(), use, c.addContext(), rm)
}

// changeContexts saves a change, whose error is the user's, and prints the current context.
func (c *command) changeContexts(change func(*contexts.File) error) error {
	var current string
	err := contexts.Update(func(f *contexts.File) error {
		if err := change(f); err != nil {
			return session.Usagef("%w", err)
		}
		current = cmp.Or(f.Current, contexts.Local)
		return nil
	})
	if err != nil {
		return err
	}
	c.warnOfOverrides()
	_, err = fmt.Fprintf(c.Out, "the current context is %s\n", current)
	return err
}

// warnOfOverrides names the environment variables that take precedence over the current context.
func (c *command) warnOfOverrides() {
	for _, name := range []string{"SUPNODE_ADDR", "SUPNODE_CONTEXT", "SUPNODE_TOKEN", "SUPNODE_CA_CERT"} {
		if os.Getenv(name) != "" {
			fmt.Fprintf(c.Err, "supnode: warning: %s is set and takes precedence over the current context\n", name)
		}
	}
}

func (c *command) listContexts() *cobra.Command {
	type item struct {
		Name     string   `json:"name"`
		Current  bool     `json:"current"`
		Addrs    []string `json:"addrs"`
		HasCA    bool     `json:"has_ca"`
		HasToken bool     `json:"has_token"`
	}
	cmd := &cobra.Command{
		Use: "list", Short: "List the saved clusters", Args: session.Takes(),
		RunE: func(*cobra.Command, []string) error {
			f, err := contexts.Load()
			if err != nil {
				return session.Usagef("%w", err)
			}
			var items []item
			rows := [][]string{{"NAME", "CURRENT", "CA", "TOKEN", "ADDRESSES"}}
			yes := map[bool]string{true: "yes"}
			for _, name := range f.Names() {
				saved, _ := f.Get(name)
				i := item{name, name == cmp.Or(f.Current, contexts.Local), saved.Addrs, saved.CA != "", saved.Token != ""}
				items = append(items, i)
				rows = append(rows, []string{name, yes[i.Current], yes[i.HasCA], yes[i.HasToken], strings.Join(i.Addrs, ",")})
			}
			c.warnOfOverrides()
			if !c.JSON() {
				return session.Table(c.Out, rows)
			}
			return session.WriteJSON(c.Out, map[string]any{"contexts": items})
		},
	}
	c.AddOutputFlag(cmd)
	return cmd
}

func (c *command) addContext() *cobra.Command {
	var saved contexts.Context
	var caFile, tokenFile string
	var replace bool
	cmd := &cobra.Command{
		Use: "add NAME --addr ADDRS", Short: "Save the connection to a cluster", Args: session.Takes("NAME"),
		Long:    "Save addresses, a CA certificate and a token in a file that only you can read. The cluster\nis not contacted.",
		Example: "  supnode context add prod --addr https://10.0.0.1:8101,https://10.0.0.2:8101 --ca-cert ca.pem --token-file -",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			switch {
			case len(saved.Addrs) == 0:
				return session.Usagef("--addr is required, for example --addr https://10.0.0.1:8101")
			case saved.Token != "" && tokenFile != "":
				return session.Usagef("give --token or --token-file, not both")
			case tokenFile != "":
				saved.Token, err = c.readToken(tokenFile)
			}
			if err == nil && caFile != "" {
				saved.CA, err = readCertificates(caFile)
			}
			if err == nil {
				saved, err = saved.Normalize()
			}
			if err = cmp.Or(contexts.CheckName(args[0]), err); err != nil {
				return session.Usagef("%w", err)
			}
			return c.changeContexts(func(f *contexts.File) error {
				if _, taken := f.Contexts[args[0]]; taken && !replace {
					return fmt.Errorf("the context %q exists; choose another name, or pass --replace", args[0])
				}
				useIfFirst(f, args[0])
				f.Contexts[args[0]] = saved
				return nil
			})
		},
	}
	cmd.Flags().StringArrayVar(&saved.Addrs, "addr", nil, "`list` of node addresses, tried in order")
	cmd.Flags().StringVar(&caFile, "ca-cert", "", "PEM `file` of the CA that signed the API's certificate; its contents are saved")
	cmd.Flags().StringVar(&saved.Token, "token", "", "bearer token")
	cmd.Flags().StringVar(&tokenFile, "token-file", "", "`file` that holds the token, or - for standard input")
	cmd.Flags().BoolVar(&replace, "replace", false, "replace a context of that name")
	return cmd
}

// readToken reads a token from a file, or from standard input if the name is -.
func (c *command) readToken(name string) (string, error) {
	const maxToken = 8 << 10
	text, err := c.ReadFile(name, maxToken)
	token := strings.TrimSpace(string(text))
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	if token == "" || len(text) > maxToken || contexts.CheckToken(token) != nil {
		return "", fmt.Errorf("--token-file %s: expected one token, as in the %s of supnode init", name, provision.TokenFile)
	}
	return token, nil
}

// readCertificates returns the certificates of a PEM file, without any key that it also holds.
func readCertificates(name string) (string, error) {
	rest, err := yamlfile.Read(name)
	if err != nil {
		return "", fmt.Errorf("read the CA certificate: %w", err)
	}
	var certs []byte
	for block, rest := pem.Decode(pemfile.Normalize(rest)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certs = append(certs, pem.EncodeToMemory(block)...)
		}
	}
	if certs == nil {
		return "", fmt.Errorf("%s contains no PEM certificate", name)
	}
	return string(certs), nil
}
