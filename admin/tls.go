package admin

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/live"
)

// pair is the certificate that an address is served with, and its key, as their files say now; nil = plain HTTP.
type pair struct {
	files live.Files
	inUse atomic.Pointer[tls.Certificate]
}

func openPair(cert, key string, log hclog.Logger) (*pair, error) {
	p := &pair{}
	p.files = live.Files{Name: "admin.tls", Paths: []string{cert, key}, Certificates: p.certificates, Log: log, Read: func() error {
		c, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return fmt.Errorf("load the admin certificate: %w", err)
		}
		p.inUse.Store(&c)
		return nil
	}}
	return p, p.files.Open()
}

// listener speaks TLS on l.
func (p *pair) listener(l net.Listener) net.Listener {
	return tls.NewListener(l, &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return p.inUse.Load(), nil }})
}

// keep has the files taken up when they change, until end is called.
func (p *pair) keep() (end func()) {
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

func (p *pair) certificates() []live.Certificate {
	leaf := p.inUse.Load().Leaf
	return []live.Certificate{{Field: "admin.tls.cert", Path: p.files.Paths[0], From: leaf.NotBefore, Until: leaf.NotAfter,
		Renew: "make a new one; it is taken up without a restart"}}
}

// ReadCertificates reads the files of admin.tls as the start does, and says which certificate it would use.
func ReadCertificates(cert, key string) ([]live.Certificate, error) {
	p, err := openPair(cert, key, hclog.NewNullLogger())
	if err != nil {
		return nil, err
	}
	return p.certificates(), nil
}

// Certificates are those that the address is served with; none without TLS.
func (s *Server) Certificates() []live.Certificate {
	if s == nil || s.pair == nil {
		return nil
	}
	return s.pair.certificates()
}

// Reread looks at the certificate's files now; the server does so every second by itself.
func (s *Server) Reread() {
	if s.pair != nil {
		s.pair.files.Look()
	}
}
