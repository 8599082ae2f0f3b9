package config

import (
	"cmp"

	"github.com/supnode/supnode/node"
)

type routesBlock struct {
	HTTP            string    `yaml:"http" default:"127.0.0.1:80" doc:"IP:PORT, or :PORT for all addresses, on which the node serves HTTP while it has routes."`
	HTTPS           string    `yaml:"https" default:"127.0.0.1:443" doc:"The same for HTTPS."`
	TrustedProxies  []string  `yaml:"trusted_proxies" doc:"IP addresses and CIDR prefixes of proxies in front of the node, whose X-Forwarded-* headers are kept."`
	ProxyProtocol   []string  `yaml:"proxy_protocol" doc:"IP addresses and CIDR prefixes of load balancers, whose connections must begin with a PROXY protocol header of version 1 or 2."`
	PublicHTTPSPort int       `yaml:"public_https_port" doc:"Port at which clients reach HTTPS, for redirects and URLs. Default: that of routes.https, or 443 if a balancer translates port 80."`
	AccessLog       string    `yaml:"access_log" default:"paths" doc:"What the access log records of a URL: paths, queries (which adds query strings), or off for no log."`
	ACME            *acmePart `yaml:"acme" doc:"How the leader obtains certificates. Every server needs the same."`
}

type acmePart struct {
	Directory string `yaml:"directory" doc:"URL of the ACME authority, whose terms of service you thereby accept, or self-signed. Without it, the cluster obtains no certificates."`
	Email     string `yaml:"email" doc:"Contact address of the account."`
	CA        string `yaml:"ca" doc:"PEM file of the CA that signed the directory's own certificate. Defaults to the system's roots."`
}

func (l *loader) routes() {
	in, out := l.in.Routes, &l.out.Node.Routes
	out.HTTP, out.HTTPS, out.TrustedProxies = cmp.Or(in.HTTP, "127.0.0.1:80"), cmp.Or(in.HTTPS, "127.0.0.1:443"), in.TrustedProxies
	out.ProxyProtocol, out.PublicHTTPSPort, out.AccessLog = in.ProxyProtocol, in.PublicHTTPSPort, cmp.Or(in.AccessLog, "paths")
	if a := in.ACME; a != nil {
		out.ACME = node.ACMEConfig{Directory: a.Directory, Email: a.Email}
		if a.CA != "" {
			out.ACME.CA = l.abs("routes.acme.ca", a.CA)
		}
	}
}
