package rpc

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// SetRevoked rejects certificates for the given nodes unless they became valid after the given
// time, and closes connections that use them. The port takes ownership of the map.
func (p *Port) SetRevoked(until map[sup.NodeName]time.Time) {
	p.mu.Lock()
	p.revoked = until
	var over []*conn
	for c := range p.conns {
		if c.counted && p.revocation(c) != "" { // greeted checks connections that are still in their handshake
			over = append(over, c)
		}
	}
	p.mu.Unlock()
	for _, c := range over {
		c.Close()
	}
}

// revocation returns the reason to reject the peer's certificate, or "". p.mu must be held and the
// TLS handshake must be complete.
func (p *Port) revocation(c *conn) string {
	t, ok := c.Conn.(*tls.Conn)
	if !ok || len(p.revoked) == 0 {
		return ""
	}
	return revokedBy(p.revoked, t.ConnectionState().PeerCertificates[0])
}

func revokedBy(until map[sup.NodeName]time.Time, cert *x509.Certificate) string {
	for _, name := range cert.DNSNames {
		if t, is := until[sup.NodeName(name)]; is && !cert.NotBefore.After(t) {
			return fmt.Sprintf("the certificate of %s was revoked on %s: rename the node or issue a certificate with a later start time "+
				"(supnode tls backdates certificates by %s)", name, stamp(t), backdate)
		}
	}
	return ""
}
