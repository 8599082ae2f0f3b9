// Package certfile reads, compares and signs X.509 certificates, and replaces them in PEM text.
package certfile

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/textutil/pemfile"
)

// Read returns the valid certificates in a PEM file, and none if it cannot be read.
func Read(path string) []*x509.Certificate {
	text, _ := os.ReadFile(path)
	return Parse(text)
}

// Parse returns the valid certificates in PEM text.
func Parse(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(pemfile.Normalize(text)); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}

// Encode returns a certificate as PEM text.
func Encode(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

// SignAgain signs a changed copy of a certificate, and gives it a new serial number.
func SignAgain(template x509.Certificate, ca tls.Certificate) (*x509.Certificate, error) {
	template.SerialNumber, template.SignatureAlgorithm = nil, x509.UnknownSignatureAlgorithm // CreateCertificate chooses both
	der, err := x509.CreateCertificate(rand.Reader, &template, ca.Leaf, template.PublicKey, ca.PrivateKey)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// Replace returns PEM text in which next takes the place of each certificate that is outdated.
// The rest of the text is only normalized.
func Replace(text []byte, next *x509.Certificate, outdated func(*x509.Certificate) bool) (result []byte) {
	text = pemfile.Normalize(text)
	for {
		block, rest := pem.Decode(text)
		if block == nil {
			return append(result, text...)
		}
		part := text[:len(text)-len(rest)] // the block, and the text before it
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && outdated(c) {
			before := part[:bytes.LastIndex(part, []byte("-----BEGIN "))]
			part = slices.Concat(before, Encode(next))
		}
		result, text = append(result, part...), rest
	}
}

// WithRenewed returns PEM text in which next takes the place of its own earlier versions. It adds and removes
// no certificate, so it cannot undo a step in the replacement of a CA.
func WithRenewed(text []byte, next *x509.Certificate) []byte {
	return Replace(text, next, func(c *x509.Certificate) bool { return Renews(next, c) })
}

// Renews reports whether next is a version of c that expires later.
func Renews(next, c *x509.Certificate) bool {
	return SameKey(next, c) && bytes.Equal(next.RawSubject, c.RawSubject) && next.NotAfter.After(c.NotAfter)
}

// SameKey reports whether two certificates have the same public key.
func SameKey(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// IssuerOf returns the CA among cas that has signed c, or nil.
func IssuerOf(c *x509.Certificate, cas []*x509.Certificate) *x509.Certificate {
	if i := slices.IndexFunc(cas, func(ca *x509.Certificate) bool { return c.CheckSignatureFrom(ca) == nil }); i >= 0 {
		return cas[i]
	}
	return nil
}

// IsValid reports whether a time lies between the dates of a certificate.
func IsValid(c *x509.Certificate, now time.Time) bool {
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}
