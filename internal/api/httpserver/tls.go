package httpserver

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/host/reload"
	"github.com/supnode/supnode/internal/textutil/pemfile"
)

// keyPair is the server's reloadable certificate and key; nil means plain HTTP.
type keyPair struct {
	files reload.Files
	inUse atomic.Pointer[tls.Certificate]
}

func openKeyPair(cert, key string, log hclog.Logger) (*keyPair, error) {
	p := &keyPair{}
	p.files = reload.Files{Name: "admin.tls", Paths: []string{cert, key}, Certificates: p.certificates, Log: log, Read: func() error {
		c, err := pemfile.LoadKeyPair(cert, key)
		if err != nil {
			return fmt.Errorf("load the admin certificate: %w", err)
		}
		p.inUse.Store(&c)
		return nil
	}}
	return p, p.files.Open()
}

// listener wraps l in TLS.
func (p *keyPair) listener(l net.Listener) net.Listener {
	return tls.NewListener(l, &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return p.inUse.Load(), nil }})
}

// watch reloads the files when they change, until end is called.
func (p *keyPair) watch() (end func()) {
	if p == nil {
		return func() {}
	}
	ctx, stop := context.WithCancel(context.Background())
	var looking sync.WaitGroup
	looking.Go(func() { p.files.Run(ctx) })
	return func() {
		stop()
		looking.Wait()
	}
}

func (p *keyPair) certificates() []reload.Certificate {
	leaf := p.inUse.Load().Leaf
	return []reload.Certificate{{Field: "admin.tls.cert", Path: p.files.Paths[0], From: leaf.NotBefore, Until: leaf.NotAfter,
		Renew: "replace the file, which is reloaded without a restart; if it is also the node's own certificate, " + reload.RunInit}}
}

// ReadCertificates loads a certificate and key as Listen does and describes the certificate.
func ReadCertificates(cert, key string) ([]reload.Certificate, error) {
	p, err := openKeyPair(cert, key, hclog.NewNullLogger())
	if err != nil {
		return nil, err
	}
	return p.certificates(), nil
}

// Certificates returns the certificates in use, or nil without TLS.
func (s *Server) Certificates() []reload.Certificate {
	if s == nil || s.pair == nil {
		return nil
	}
	return s.pair.certificates()
}

// ReloadError returns why the changed files of the certificate are not in use, if so.
func (s *Server) ReloadError() error {
	if s == nil || s.pair == nil {
		return nil
	}
	return s.pair.files.Err()
}

// Reread reloads the certificate now. The server also checks for changes every second.
func (s *Server) Reread() {
	if s.pair != nil {
		s.pair.files.Look()
	}
}
