package rpc

import (
	"crypto/tls"
	"crypto/x509"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/host/reload"
	sup "github.com/supnode/supnode/supervisor"
)

// credentials holds the current TLS identity.
type credentials struct {
	paths TLSFiles
	files reload.Files
	inUse atomic.Pointer[identity]

	reloaded func() // if set, it is called after each reload
}

func openCredentials(f TLSFiles, node sup.NodeName, log hclog.Logger) (*credentials, error) {
	c := &credentials{paths: f}
	c.files = reload.Files{Name: "rpc.tls", Paths: []string{f.CA, f.Cert, f.Key}, Certificates: c.certificates, Log: log,
		Read: func() error {
			id, err := loadIdentity(f, node, time.Now())
			if err != nil {
				return err
			}
			c.inUse.Store(id)
			if c.reloaded != nil {
				c.reloaded()
			}
			return nil
		}}
	return c, c.files.Open()
}

// server returns the TLS configuration for inbound connections.
func (c *credentials) server() *tls.Config { return c.inUse.Load().server }

// client returns the TLS configuration for dialing a node by name.
func (c *credentials) client(to sup.NodeName) *tls.Config { return c.inUse.Load().client(to) }

// certificates returns the node's certificate and its CA, from the chain that expires last.
func (c *credentials) certificates() []reload.Certificate {
	var own, ca *x509.Certificate
	for _, chain := range c.inUse.Load().chains {
		last := len(chain) - 1
		first := chain[0]
		for _, between := range chain[1:max(last, 1)] {
			first = sooner(first, between)
		}
		if own == nil || sooner(first, chain[last]).NotAfter.After(sooner(own, ca).NotAfter) {
			own, ca = first, chain[last]
		}
	}
	return []reload.Certificate{
		{Field: "rpc.tls.cert", Path: c.paths.Cert, From: own.NotBefore, Until: own.NotAfter, Renew: renewNode},
		{Field: "rpc.tls.ca", Path: c.paths.CA, From: ca.NotBefore, Until: ca.NotAfter, Renew: renewCA},
	}
}

// sooner returns the certificate that expires first.
func sooner(a, b *x509.Certificate) *x509.Certificate {
	if b.NotAfter.Before(a.NotAfter) {
		return b
	}
	return a
}

// ReadCertificates validates a node's TLS files and returns the certificates it would use.
func ReadCertificates(f TLSFiles, node sup.NodeName) ([]reload.Certificate, error) {
	c, err := openCredentials(f, node, hclog.NewNullLogger())
	if err != nil {
		return nil, err
	}
	return c.certificates(), nil
}

// Certificates returns the certificates in use, or nil without TLS.
func (p *Port) Certificates() []reload.Certificate {
	if p.tls == nil {
		return nil
	}
	return p.tls.certificates()
}

// Reread reloads the TLS files now. The port also checks them every second.
func (p *Port) Reread() {
	if p.tls != nil {
		p.tls.files.Look()
	}
}
