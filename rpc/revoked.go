package rpc

import (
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
	p.mu.Unlock()
	p.closeUntrusted()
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
