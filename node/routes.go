package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/consensus/election"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/traffic/certs"
	"github.com/supnode/supnode/node/internal/traffic/ports"
	sup "github.com/supnode/supnode/supervisor"
)

// RoutesConfig configures how a node serves routes (docs/guides/https.md).
type RoutesConfig struct {
	// HTTP and HTTPS are the addresses, as IP:PORT or :PORT, on which the node listens while it has
	// routes. The defaults are 127.0.0.1:80 and 127.0.0.1:443.
	HTTP, HTTPS string
	// TrustedProxies lists the IP addresses and CIDR prefixes of clients whose X-Forwarded-* headers are kept.
	TrustedProxies []string
	ACME           ACMEConfig
}

// ACMEConfig configures how the leader obtains certificates. Every server needs the same.
type ACMEConfig struct {
	// Directory is the URL of the authority, whose terms of service it accepts, or "self-signed". If it
	// is empty, the cluster obtains no certificates.
	Directory string
	Email     string
	// CA is a PEM file of the roots that sign the directory's own certificate. The default is the system's.
	CA string
}

// parse returns the part that every node needs, and the errors in all fields.
func (c RoutesConfig) parse() (config ports.RouteConfig, wrong []*FieldError) {
	config.HTTP, config.HTTPS = cmp.Or(c.HTTP, "127.0.0.1:80"), cmp.Or(c.HTTPS, "127.0.0.1:443")
	config.Trusted, wrong = parsePrefixes("routes.trusted_proxies", c.TrustedProxies)
	for _, f := range [][2]string{{"routes.http", config.HTTP}, {"routes.https", config.HTTPS}} {
		if _, _, err := net.SplitHostPort(f[1]); err != nil || sup.ListenAddr(strings.TrimPrefix(f[1], ":")).Port() == 0 {
			wrong = append(wrong, &FieldError{f[0], fmt.Sprintf(`%q is not IP:PORT or :PORT, such as ":443"`, f[1])})
		}
	}
	if config.HTTP == config.HTTPS {
		wrong = append(wrong, &FieldError{"routes.https", "it must differ from routes.http"})
	}
	if d := c.ACME.Directory; d != "" && d != certs.SelfSigned {
		if u, err := url.Parse(d); err != nil || u.Scheme != "https" || u.Host == "" {
			wrong = append(wrong, &FieldError{"routes.acme.directory", fmt.Sprintf("%q is not an https URL or %s", d, certs.SelfSigned)})
		}
	}
	if _, err := c.ACME.roots(); err != nil {
		wrong = append(wrong, &FieldError{"routes.acme.ca", err.Error()})
	}
	return config, wrong
}

func (c ACMEConfig) roots() (*x509.CertPool, error) {
	if c.CA == "" {
		return nil, nil
	}
	roots := x509.NewCertPool()
	text, err := os.ReadFile(c.CA)
	if err == nil && !roots.AppendCertsFromPEM(text) {
		err = fmt.Errorf("%s holds no PEM certificate", c.CA)
	}
	return roots, err
}

func (n *Node) initRoutes(h *inplace.Handover) error {
	config, _ := n.cfg.Routes.parse() // it was validated
	n.routes = n.publisher.Route(config, n.keys)
	n.metrics.registry.MustRegister(n.routes)
	if h == nil {
		return nil
	}
	return n.routes.Restore(h)
}

// Routes returns the routes as this node knows them, and asks the live nodes whether they listen. It
// works without a leader.
func (n *Node) Routes(ctx context.Context) []sup.RouteInfo { return n.routes.Routes(ctx) }

// checkCertificate refuses a new value of a secret that a route could not serve.
func (s *server) checkCertificate(cmd *fsm.Command) *sup.Problem {
	var name string
	var value []byte
	s.replica.FSM.View(func(state *fsm.State) {
		if state.RequestHash(cmd.Request.Key) != nil {
			return // a retry gets the recorded outcome
		}
		if put := cmd.PutSecret; put != nil {
			name, value = put.Name, put.Value
		} else if revert := cmd.RevertSecret; revert != nil {
			if x := state.Secret(revert.Name); x != nil && x.Previous != nil {
				name = x.Name
				value, _ = s.node.keys.Value(&fsm.Secret{Name: name, Current: *x.Previous}) // prepareSecret reports a missing key
			}
		}
	})
	if _, managed := fsm.ACMEHost(name); value == nil || managed {
		return nil
	}
	if hosts := s.node.routes.CertificateHosts(name); len(hosts) > 0 {
		if _, err := certs.Parse(value, hosts...); err != nil {
			return &sup.Problem{Code: sup.CodeConflict, Name: name, Detail: fmt.Sprintf(
				"the route of %s cannot use this value of secret %q: %s; nothing was changed", hosts[0], name, err)}
		}
	}
	return nil
}

// issueCertificates runs on the leader until ctx is done.
func (s *server) issueCertificates(ctx context.Context, lead *election.Leadership) {
	// The state must include all that the previous leader has recorded.
	for caughtUp := false; !caughtUp; {
		if !poll.Sleep(ctx, keyCheckInterval) {
			return
		}
		if len(certificateStore{s}.Hosts()) > 0 {
			index, err := lead.Driver.ReadIndex(ctx)
			caughtUp = err == nil && s.replica.FSM.WaitIndex(ctx, index) == nil
		}
	}
	config := s.node.cfg.Routes.ACME
	roots, _ := config.roots() // if the file has since become unreadable, each attempt reports an unknown authority
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	(&certs.Issuer{Store: certificateStore{s}, Directory: config.Directory, Email: config.Email, Client: &http.Client{Transport: transport},
		AwaitNodes: s.node.routes.AwaitChallenge, Log: s.node.log.Named("acme")}).Run(ctx)
}

// certificateStore implements certs.Store with secrets, which are encrypted and backed up.
type certificateStore struct{ *server }

func acmeSecret(host string) string {
	if host == certs.Account {
		return fsm.ACMEAccount
	}
	return fsm.ACMEPrefix + host
}

func (s certificateStore) Hosts() map[string]certs.Entry {
	hosts := map[string]certs.Entry{}
	s.replica.FSM.View(func(state *fsm.State) {
		for x := range state.Secrets() {
			if host, ok := fsm.ACMEHost(x.Name); ok {
				hosts[host] = certs.Entry{Version: x.UpdatedAt}
			}
		}
	})
	for _, host := range s.node.routes.ACMEHosts() {
		hosts[host] = certs.Entry{Routed: true, Version: hosts[host].Version}
	}
	return hosts
}

func (s certificateStore) Get(host string) ([]byte, error) {
	var stored *fsm.Secret
	s.replica.FSM.View(func(state *fsm.State) { stored = state.Secret(acmeSecret(host)) })
	if stored == nil {
		return nil, nil
	}
	return s.node.keys.Value(stored)
}

func (s certificateStore) Put(ctx context.Context, host string, value []byte) error {
	return s.commit(ctx, fsm.Command{PutSecret: &fsm.PutSecret{Name: acmeSecret(host), Value: value}})
}

func (s certificateStore) Delete(ctx context.Context, host string) error {
	return s.commit(ctx, fsm.Command{DeleteSecret: &fsm.DeleteSecret{Name: acmeSecret(host)}})
}

// commit is not forwarded, so a former leader cannot overwrite the work of its successor.
func (s certificateStore) commit(ctx context.Context, cmd fsm.Command) (err error) {
	if cmd.Request, err = request.Identify(cmd, ""); err != nil {
		return err
	}
	cmd.Request.By = "acme"
	_, err = s.execute(ctx, request.Envelope{Command: cmd})
	return err
}
