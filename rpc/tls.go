package rpc

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/host/reload"
	"github.com/supnode/supnode/internal/textutil/pemfile"
	sup "github.com/supnode/supnode/supervisor"
)

// TLSFiles are PEM files for mutual TLS: the cluster's CA, and this node's certificate and key.
type TLSFiles struct{ CA, Cert, Key string }

// identity is a node's certificate and the CAs it trusts.
type identity struct {
	cert   tls.Certificate
	roots  *x509.CertPool
	trust  Trust
	chains [][]*x509.Certificate // from its certificate to a CA
	server *tls.Config
}

// Remedies for error messages.
const (
	makeFiles = "`supnode tls init` creates the files"
	renewNode = reload.RunInit + "; if you set them up in another way, renew it with `supnode tls renew` or the tool " +
		"that issued it, and copy it to the node"
	renewCA = reload.RunInit + "; if you set them up in another way, renew it with `supnode tls renew " + CAName + "` or the tool " +
		"that issued it, and copy it to every node"
)

// loadIdentity reads and validates the TLS files, so that errors surface before the first handshake.
func loadIdentity(f TLSFiles, node sup.NodeName, now time.Time) (*identity, error) {
	caPEM, err := readTLS("rpc.tls.ca", f.CA)
	if err != nil {
		return nil, err
	}
	certPEM, err := readTLS("rpc.tls.cert", f.Cert)
	if err != nil {
		return nil, err
	}
	keyPEM, err := readTLS("rpc.tls.key", f.Key)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	cas, err := parseCertificates("rpc.tls.ca", f.CA, caPEM)
	if err != nil {
		return nil, err
	}
	var out error // why no CA is valid; expired CAs may remain in the file
	for i, ca := range cas {
		if !ca.IsCA {
			return nil,
				fmt.Errorf("rpc.tls.ca %s: the certificate of %q is not a CA certificate; use the cluster's CA certificate",
					f.CA, ca.Subject.CommonName)
		}
		if err := checkValidity("rpc.tls.ca", f.CA, ca, now, renewCA); i == 0 || err == nil {
			out = err
		}
		roots.AddCert(ca)
	}
	if out != nil {
		return nil, out
	}
	chain, err := parseCertificates("rpc.tls.cert", f.Cert, certPEM)
	if err != nil {
		return nil, err
	}
	leaf := chain[0]
	if err := checkValidity("rpc.tls.cert", f.Cert, leaf, now, renewNode); err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil,
			fmt.Errorf("rpc.tls.key %s is not the key of rpc.tls.cert %s (%w): use a matching certificate and key",
				f.Key, f.Cert, err)
	}
	if !slices.Contains(leaf.DNSNames, string(node)) {
		return nil, fmt.Errorf("rpc.tls.cert %s is the certificate of %s, not of node %s: use a certificate whose DNS names include %s",
			f.Cert, namesOf(leaf), node, node)
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	id := &identity{cert: pair, roots: roots, trust: trustOf(cas)}
	for _, use := range []struct {
		usage x509.ExtKeyUsage
		name  string
	}{{x509.ExtKeyUsageServerAuth, "server"}, {x509.ExtKeyUsageClientAuth, "client"}} {
		chains, err := leaf.Verify(x509.VerifyOptions{
			Roots: roots, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{use.usage},
		})
		var unknown x509.UnknownAuthorityError
		switch {
		case errors.As(err, &unknown):
			return nil,
				fmt.Errorf("rpc.tls.cert %s is not signed by the CA in rpc.tls.ca %s: use the files of one cluster; %s",
					f.Cert, f.CA, makeFiles)
		case err != nil:
			return nil,
				fmt.Errorf(
					"rpc.tls.cert %s cannot be used as a %s certificate (%w); a node certificate must allow both server and client use",
					f.Cert, use.name, err)
		}
		id.chains = chains
	}
	id.server = &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{pair},
		ClientAuth:             tls.RequireAndVerifyClientCert,
		ClientCAs:              roots,
		SessionTicketsDisabled: true,
	}
	return id, nil
}

// client returns the TLS configuration for dialing a node by name.
func (id *identity) client(to sup.NodeName) *tls.Config {
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{id.cert},
		RootCAs:      id.roots,
		ServerName:   string(to),
	}
}

// names reports whether the peer's verified certificate names exactly this node. Wildcards never
// match.
func names(s tls.ConnectionState, node sup.NodeName) bool {
	return len(s.VerifiedChains) > 0 && slices.Contains(s.PeerCertificates[0].DNSNames, string(node))
}

func readTLS(field, path string) ([]byte, error) {
	if path == "" {
		return nil, fmt.Errorf("%s is not set: mutual TLS needs ca, cert and key; %s", field, makeFiles)
	}
	b, err := pemfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w; correct the path, or make it readable; %s", field, err, makeFiles)
	}
	return b, nil
}

func parseCertificates(field, path string, b []byte) ([]*x509.Certificate, error) {
	var certs []*x509.Certificate
	for {
		var block *pem.Block
		if block, b = pem.Decode(b); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s %s contains an invalid certificate: %w", field, path, err)
		}
		certs = append(certs, c)
	}
	if len(certs) == 0 {
		return nil, fmt.Errorf("%s %s contains no PEM certificate (-----BEGIN CERTIFICATE-----); %s", field, path, makeFiles)
	}
	return certs, nil
}

func checkValidity(field, path string, c *x509.Certificate, now time.Time, renew string) error {
	switch {
	case now.After(c.NotAfter):
		return fmt.Errorf("%s %s expired on %s (now %s): %s", field, path, stamp(c.NotAfter), stamp(now), renew)
	case now.Before(c.NotBefore):
		return fmt.Errorf("%s %s is not valid until %s (now %s): check this host's clock", field, path, stamp(c.NotBefore), stamp(now))
	}
	return nil
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func namesOf(c *x509.Certificate) string {
	if len(c.DNSNames) == 0 {
		return fmt.Sprintf("%q, which has no DNS names", c.Subject.CommonName)
	}
	return strings.Join(c.DNSNames, ", ")
}

// certificateError explains a certificate verification failure.
type certificateError struct {
	message string
	cause   error
}

func (e *certificateError) Error() string { return e.message }
func (e *certificateError) Unwrap() error { return e.cause }

// explainPeer converts certificate failures to *certificateError and returns other errors
// unchanged.
func explainPeer(err error, f TLSFiles) error {
	var (
		host    x509.HostnameError
		unknown x509.UnknownAuthorityError
		invalid x509.CertificateInvalidError
		remote  *net.OpError
		message string
	)
	switch {
	case errors.As(err, &host):
		message = fmt.Sprintf("the peer's certificate is for %s, not %s: check its address in cluster.servers and its rpc.tls.cert",
			namesOf(host.Certificate), host.Host)
	case errors.As(err, &unknown):
		message = fmt.Sprintf("the peer's certificate is not signed by the CA in %s; it may belong to another cluster (%v)", f.CA, err)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		message = fmt.Sprintf("the peer's certificate has expired or is not yet valid: check both clocks, or %s (%v)", renewNode, err)
	case errors.As(err, &remote) && remote.Op == "remote error":
		message = fmt.Sprintf(
			"the peer does not accept this node's certificate %s: check its expiry, and the peer's rpc.tls.ca and clock (%v)",
			f.Cert, err)
	default:
		return err
	}
	return &certificateError{message, err}
}
