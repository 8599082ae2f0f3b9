package node

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/textutil/pemfile"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/platform/certs"
	"github.com/supnode/supnode/node/internal/platform/ports"
	"github.com/supnode/supnode/node/internal/platform/proxy"
	sup "github.com/supnode/supnode/supervisor"
)

// ContainersConfig says which containers a node may run. Without Images, it runs none.
type ContainersConfig struct {
	Images  []string // globs matching the full repository of an image, or "uploaded"
	Volumes []string // globs matching the resolved absolute paths that containers may mount
}

// imageGlobs returns Images in the syntax of paths.
func (c ContainersConfig) imageGlobs() (globs guardian.Allow) {
	for _, glob := range c.Images {
		globs = append(globs, "/"+glob)
	}
	return globs
}

// PublishConfig configures the published ports of a node.
type PublishConfig struct {
	// Allow lists the IP addresses and CIDR prefixes, besides 127.0.0.1, on which ports may listen.
	Allow []string
}

// prefixes parses Allow.
func (c PublishConfig) prefixes() ([]netip.Prefix, []*FieldError) {
	return parsePrefixes("publish.allow", c.Allow)
}

func parsePrefixes(field string, texts []string) (list []netip.Prefix, wrong []*FieldError) {
	for i, text := range texts {
		if ip, err := netip.ParseAddr(text); err == nil {
			list = append(list, netip.PrefixFrom(ip, ip.BitLen()))
		} else if prefix, err := netip.ParsePrefix(text); err == nil {
			list = append(list, prefix)
		} else {
			wrong = append(wrong, &FieldError{fmt.Sprintf("%s[%d]", field, i),
				fmt.Sprintf("%q is not an IP address or a prefix, such as 0.0.0.0 or 10.0.0.0/8", text)})
		}
	}
	return list, wrong
}

// RoutesConfig configures how a node serves routes (docs/guides/https.md).
type RoutesConfig struct {
	// HTTP and HTTPS are the addresses, as IP:PORT or :PORT, on which the node listens while it has
	// routes. The defaults are 127.0.0.1:80 and 127.0.0.1:443.
	HTTP, HTTPS string
	// TrustedProxies lists the IP addresses and CIDR prefixes of clients whose X-Forwarded-* headers are kept.
	TrustedProxies []string
	ACME           ACMEConfig

	// ProxyProtocol lists the IP addresses and CIDR prefixes of load balancers, whose connections must begin
	// with a header of the PROXY protocol.
	ProxyProtocol []string
	// PublicHTTPSPort is the port at which clients reach HTTPS, if a balancer translates it.
	PublicHTTPSPort int
	// AccessLog is "paths" (the default), "queries" to log query strings too, or "off".
	AccessLog string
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
	config.Settings, wrong = c.settings()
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

func (c RoutesConfig) settings() (proxy.RouteSettings, []*FieldError) {
	trusted, wrong := parsePrefixes("routes.trusted_proxies", c.TrustedProxies)
	balancers, more := parsePrefixes("routes.proxy_protocol", c.ProxyProtocol)
	wrong = append(wrong, more...)
	if c.PublicHTTPSPort < 0 || c.PublicHTTPSPort > 65535 {
		wrong = append(wrong, &FieldError{"routes.public_https_port", fmt.Sprintf("%d is not between 1 and 65535", c.PublicHTTPSPort)})
	}
	if !slices.Contains([]string{"", "paths", "queries", "off"}, c.AccessLog) {
		wrong = append(wrong, &FieldError{"routes.access_log", fmt.Sprintf("%q is not paths, queries or off", c.AccessLog)})
	}
	return proxy.RouteSettings{Trusted: trusted, Balancers: balancers, PublicPort: c.PublicHTTPSPort,
		NoLog: c.AccessLog == "off", LogQueries: c.AccessLog == "queries"}, wrong
}

func (c ACMEConfig) roots() (*x509.CertPool, error) {
	if c.CA == "" {
		return nil, nil
	}
	roots := x509.NewCertPool()
	text, err := pemfile.Read(c.CA)
	if err == nil && !roots.AppendCertsFromPEM(text) {
		err = fmt.Errorf("%s holds no PEM certificate", c.CA)
	}
	return roots, err
}

// SecretsConfig configures the storage of secrets.
type SecretsConfig struct {
	// KeyFile holds the keys that encrypt values, one per line in base64. Every server needs the same
	// file. If it is empty, values are stored unencrypted.
	KeyFile string
}

// volumeRoot returns the directory of the node's volumes, or "" if it holds none.
func (c *Config) volumeRoot() (root string) {
	if c.Exec.Enabled && c.Exec.Volumes != "" {
		root, _ = filepath.Abs(c.Exec.Volumes) // validated
	}
	return root
}
