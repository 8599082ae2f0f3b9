package certs

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/textutil/pemfile"
)

// selfSigner is the organization in the certificates of SelfSign.
const selfSigner = "supnode self-signed"

// clockSkew is how far the clock of an issuer may be ahead.
const clockSkew = time.Minute

// CheckDates returns an error unless a certificate is valid now.
func CheckDates(leaf *x509.Certificate) error {
	switch now := time.Now(); {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("the certificate has expired, at %s", leaf.NotAfter.UTC().Format(time.RFC3339))
	case now.Add(clockSkew).Before(leaf.NotBefore):
		return fmt.Errorf("the certificate is not valid before %s", leaf.NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}

// Valid reports whether a bundle holds a certificate that is valid now for a host.
func Valid(bundle []byte, host string) bool {
	cert, err := Parse(bundle, host)
	return err == nil && CheckDates(cert.Leaf) == nil
}

// trust orders certificates by the clients that accept them.
type trust uint8

const (
	trustNone trust = iota // it is missing, has expired, or is for another host
	trustSelfSigned
	trustPrivate // its authority is private, or for testing
	trustPublic
)

func (i *Issuer) trustOf(bundle []byte, host string) trust {
	cert, err := Parse(bundle, host)
	if err != nil || CheckDates(cert.Leaf) != nil {
		return trustNone
	}
	if slices.Contains(cert.Leaf.Issuer.Organization, selfSigner) {
		return trustSelfSigned
	}
	options := x509.VerifyOptions{Roots: i.publicRoots, Intermediates: x509.NewCertPool(), CurrentTime: time.Now().Add(clockSkew)}
	options.Intermediates.AppendCertsFromPEM(pemfile.Normalize(bundle))
	if _, err := cert.Leaf.Verify(options); err != nil {
		return trustPrivate
	}
	return trustPublic
}
