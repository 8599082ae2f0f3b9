package node

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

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

// parse returns the configuration with its defaults, and the errors in all fields.
func (c RoutesConfig) parse() (config ports.RouteConfig, wrong []*FieldError) {
	config.HTTP, config.HTTPS = cmp.Or(c.HTTP, "127.0.0.1:80"), cmp.Or(c.HTTPS, "127.0.0.1:443")
	config.ACME = ports.ACMEConfig{Directory: c.ACME.Directory, Email: c.ACME.Email, Roots: c.ACME.roots}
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

// Routes returns the routes as this node knows them, and asks the live nodes whether they listen. It
// works without a leader.
func (n *Node) Routes(ctx context.Context) []sup.RouteInfo { return n.routes.Routes(ctx) }

// RenewCertificate orders a certificate for a host whose route uses ACME, and returns when that expires.
// The current certificate is served until then, and after a failure.
func (n *Node) RenewCertificate(ctx context.Context, host string) (expires time.Time, err error) {
	return n.routes.Renew(ctx, host)
}
