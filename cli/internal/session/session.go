// Package session provides what all commands share: the connection flags and the client, checks of
// arguments, output as tables or JSON, and errors with their exit statuses.
//
// Commands call the typed client, but keep the responses behind its results: -o json prints them
// verbatim, so that it neither drops the fields of a newer node nor invents those that an older
// node lacks. See [Display] and [Send].
package session

import (
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/contexts"
	"github.com/supnode/supnode/cli/internal/provision"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/secret"
)

// IO holds a command's standard streams.
type IO struct {
	In       io.Reader
	Out, Err io.Writer
}

// Open opens a file, or standard input if the name is -.
func (std IO) Open(name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(std.In), nil
	}
	return os.Open(name)
}

// ReadFile reads from Open. It returns up to limit+1 bytes, so that the caller can tell if there are too many.
func (std IO) ReadFile(name string, limit int64) ([]byte, error) {
	f, err := std.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, limit+1))
}

// Session holds the state of one invocation, which its commands share. A new one needs only IO.
type Session struct {
	IO
	Timeout time.Duration // --timeout, or 0 if it is not given

	addrs   []string
	token   string
	caCert  string
	context string
	output  string

	noteLock sync.Mutex  // see Notef
	mask     secret.Mask // see Hide; guarded by noteLock

	connectOnce sync.Once
	api         *api.Client
	connectErr  error
	usedContext string // the saved context of api, if any
}

// Local returns a session for nodes on this host, which ignores the current context.
func Local(std IO, addrs []string) *Session {
	return &Session{IO: std, context: contexts.Local, addrs: addrs}
}

// UseToken has the effect of --token. It must precede the first request.
func (s *Session) UseToken(token string) { s.token = token }

// AddClientFlags adds the flags shared by commands that call the HTTP API.
func (s *Session) AddClientFlags(cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		cmd.Flags().StringArrayVar(&s.addrs, "addr", nil,
			"`list` of node addresses, tried in order (env SUPNODE_ADDR, default: the current context or "+
				httpclient.DefaultAddr+")")
		cmd.Flags().StringVar(&s.token, "token", "", "bearer token (env SUPNODE_TOKEN)")
		cmd.Flags().StringVar(&s.caCert, "ca-cert", "", "PEM `file` of the CA that signed the API's certificate (env SUPNODE_CA_CERT)")
		cmd.Flags().StringVar(&s.context, "context", "", "saved connection to use instead of the current one (env SUPNODE_CONTEXT)")
		_ = cmd.RegisterFlagCompletionFunc("context", ContextNames)
		s.AddOutputFlag(cmd)
		if cmd.Flags().Lookup("timeout") == nil { // some commands define their own
			cmd.Flags().DurationVar(&s.Timeout, "timeout", 0, "how long to wait for a leader (default 10s)")
		}
	}
}

// AddOutputFlag adds the --output flag.
func (s *Session) AddOutputFlag(cmd *cobra.Command) {
	s.output = "table"
	AddChoiceFlag(cmd, &s.output, "output", "o", "output format: table or json", "table", "json")
}

// JSON reports whether -o json is set. Otherwise the output is for people.
func (s *Session) JSON() bool { return s.output == "json" }

// ServiceConfig and ServiceSocket belong to the packaged service. Tests replace them.
var ServiceConfig, ServiceSocket = "/etc/supnode/" + provision.ConfigFile, provision.AdminSocket

// Connection returns the cluster that the flags, the environment or the current context name.
func (s *Session) Connection() (contexts.Connection, error) {
	env := contexts.Settings{Context: os.Getenv("SUPNODE_CONTEXT"), Token: os.Getenv("SUPNODE_TOKEN"), CAFile: os.Getenv("SUPNODE_CA_CERT")}
	if addrs := os.Getenv("SUPNODE_ADDR"); addrs != "" {
		env.Addrs = []string{addrs}
	}
	conn, err := contexts.Select(contexts.Settings{
		Context: s.context, Addrs: s.addrs, Token: s.token, CAFile: s.caCert,
	}, env, contexts.Load)
	// On a host that init has set up, the default address would need HTTPS and a token.
	if conn.Name == contexts.Local && len(s.addrs)+len(env.Addrs) == 0 && conn.Token == "" && conn.CAFile == "" {
		if socket, err := net.DialTimeout("unix", ServiceSocket, time.Second); err == nil {
			socket.Close()
			conn.Addrs = []string{"unix:" + ServiceSocket}
		}
	}
	return conn, err
}

// ContextNames completes the name of a context.
func ContextNames(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	f, _ := contexts.Load()
	return f.Names(), cobra.ShellCompDirectiveNoFileComp
}

// Client returns the client that all requests of this invocation share, so that only the first
// waits for an unresponsive address.
func (s *Session) Client() (*api.Client, error) {
	s.connectOnce.Do(func() { s.api, s.connectErr = s.newClient() })
	return s.api, s.connectErr
}

// HTTP returns the transport of Client, for requests that have no typed method.
func (s *Session) HTTP() (*httpclient.Client, error) {
	cl, err := s.Client()
	if err != nil {
		return nil, err
	}
	return httpclient.Of(cl), nil
}

// newClient returns a client for the nodes that the flags, the environment or a context name.
func (s *Session) newClient() (*api.Client, error) {
	if s.Timeout < 0 || s.Timeout > httpclient.MaxTimeout {
		return nil, Usagef("--timeout %s: must be positive and at most %s", s.Timeout, httpclient.MaxTimeout)
	}
	conn, err := s.Connection()
	if err == nil {
		err = contexts.CheckToken(conn.Token)
	}
	if err != nil {
		return nil, Usagef("%w", err)
	}
	if conn.Name != contexts.Local {
		s.usedContext = conn.Name
	}
	trust, err := conn.TLS()
	if err != nil {
		return nil, Usagef("context %s: %w", conn.Name, err)
	}
	cl, err := api.New(api.Config{Addrs: conn.Addrs, Token: conn.Token, TLS: trust, LeaderTimeout: s.Timeout, RetryFor: -1})
	if err == nil && conn.CAFile != "" {
		err = httpclient.Of(cl).TrustCA(conn.CAFile)
	}
	if err != nil {
		return nil, Usagef("%w", err)
	}
	httpclient.Of(cl).OnKill = s.warnOfKill
	httpclient.Of(cl).OnLeftovers = s.WarnOfLeftovers
	return cl, nil
}

// Close closes the connections of the client, if a command has created it.
func (s *Session) Close() {
	if s.api != nil {
		s.api.Close()
	}
}
