package rpc

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"slices"
)

// keyID identifies the key of a certificate. A renewed CA keeps its ID.
func keyID(c *x509.Certificate) string {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}

// Trust describes the CAs that a port trusts.
type Trust struct {
	Keys   []string // identify the keys of the CAs
	Digest string   // of their certificates, in any order; empty without TLS
	Stale  error    // why the TLS files on disk are not in use, or nil
}

// Trust returns the CAs in use. The caller must not modify the result's Keys.
func (p *Port) Trust() Trust {
	if p.tls == nil {
		return Trust{}
	}
	t := p.tls.inUse.Load().trust
	t.Stale = p.tls.files.Err()
	return t
}

func trustOf(cas []*x509.Certificate) (t Trust) {
	var all []string
	for _, ca := range cas {
		t.Keys, all = append(t.Keys, keyID(ca)), append(all, string(ca.Raw))
	}
	slices.Sort(all)
	sum := sha256.New()
	for _, der := range slices.Compact(all) {
		sum.Write([]byte(der))
	}
	t.Digest = hex.EncodeToString(sum.Sum(nil))
	return t
}

// distrust returns the reason to reject the peer's certificate, or "". p.mu must be held and the TLS
// handshake must be complete. Expiry is no reason, so that a late renewal does not cut a cluster apart.
func (p *Port) distrust(c *conn) string {
	t, ok := c.Conn.(*tls.Conn)
	if !ok {
		return ""
	}
	state, keys := t.ConnectionState(), p.tls.inUse.Load().trust.Keys
	if !slices.ContainsFunc(slices.Concat(state.VerifiedChains...), func(cert *x509.Certificate) bool {
		return slices.Contains(keys, keyID(cert))
	}) {
		return "the CA of the certificate was removed from rpc.tls.ca"
	}
	return revokedBy(p.revoked, state.PeerCertificates[0])
}

// closeUntrusted closes the connections, in both directions, whose certificate is no longer trusted.
// Those that are still in their handshake are checked at its end.
func (p *Port) closeUntrusted() {
	untrusted := map[*conn]string{}
	p.mu.Lock()
	for c := range p.conns {
		if !c.trusted {
			continue
		}
		if why := p.distrust(c); why != "" {
			untrusted[c] = why
		}
	}
	p.mu.Unlock()
	for c, why := range untrusted {
		p.warn("closed a connection whose certificate is no longer trusted", "peer", c.peer, "reason", why)
		c.Close()
	}
}
