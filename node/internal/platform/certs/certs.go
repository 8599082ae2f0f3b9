package certs

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/textutil/pemfile"
	"golang.org/x/crypto/acme"
)

// Parse reads a PEM certificate chain and its key, and checks that they are valid for the hosts.
func Parse(bundle []byte, hosts ...string) (*tls.Certificate, error) {
	bundle = pemfile.Normalize(bundle)
	cert, err := tls.X509KeyPair(bundle, bundle)
	if err != nil {
		if why := strings.TrimPrefix(err.Error(), "tls: "); strings.Contains(why, "does not match") {
			return nil, errors.New(why)
		}
		// The other messages may quote the secret.
		return nil, errors.New("it must hold a PEM certificate chain and an unencrypted PEM private key")
	}
	for _, host := range hosts {
		if cert.Leaf.VerifyHostname(host) != nil {
			return nil, fmt.Errorf("the certificate is for %.200q, not for %s", strings.Join(cert.Leaf.DNSNames, ", "), host)
		}
	}
	return &cert, nil
}

// Lazy returns a function that parses a bundle at its first call, and returns nil if that fails.
func Lazy(bundle []byte) func() *tls.Certificate {
	return sync.OnceValue(func() *tls.Certificate {
		cert, _ := Parse(bundle) // the server that sent it has reported the error
		return cert
	})
}

// Record is what the cluster stores about a host that uses ACME.
type Record struct {
	PEM       []byte `json:"pem,omitempty"`       // the chain and the key
	Directory string `json:"directory,omitempty"` // of the last attempt

	Attempts int       `json:"attempts,omitempty"` // since the last success
	Next     time.Time `json:"next"`               // of the renewal, or of the next attempt
	Error    string    `json:"error,omitempty"`    // of the last attempt, unless that was interrupted
	Earlier  string    `json:"earlier,omitempty"`  // the error before the last attempt
	Order    string    `json:"order,omitempty"`    // the URL of an unfinished order
	OrderKey []byte    `json:"order_key,omitempty"`

	// Advised means that the authority has asked for an early renewal. Its advice on the successor is ignored
	// until Settled, so that an authority that always asks cannot cause a stream of orders.
	Advised bool      `json:"advised,omitempty"`
	Settled time.Time `json:"settled,omitzero"`
}

// Failure returns the error of the last attempt that has ended, so a problem stays listed during a retry.
func (r Record) Failure() string { return cmp.Or(r.Error, r.Earlier) }

// ParseRecord decodes a Record. An empty value is a host without any attempt.
func ParseRecord(value []byte) (r Record, err error) {
	if len(value) > 0 {
		err = json.Unmarshal(value, &r)
	}
	return r, err
}

// Thumbprint returns the public part of the answers to HTTP-01 challenges.
func Thumbprint(accountKey []byte) (string, error) {
	key, err := x509.ParseECPrivateKey(accountKey)
	if err != nil {
		return "", err
	}
	return acme.JWKThumbprint(key.Public())
}

func newKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	return x509.MarshalECPrivateKey(key)
}

func encode(chain [][]byte, key []byte) (bundle []byte) {
	for _, der := range chain {
		bundle = append(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return append(bundle, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: key})...)
}

// SelfSign returns a PEM certificate for a host that no client trusts, and its key.
func SelfSign(host string) ([]byte, error) {
	der, err := newKey()
	if err != nil {
		return nil, err
	}
	key, _ := x509.ParseECPrivateKey(der) // it was just encoded
	template := &x509.Certificate{DNSNames: []string{host}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 0, 90),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	template.Subject.Organization = []string{selfSigner}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return encode([][]byte{cert}, der), err
}
