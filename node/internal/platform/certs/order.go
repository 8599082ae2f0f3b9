package certs

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"net/http"
	"slices"
	"time"

	"golang.org/x/crypto/acme"
)

// maxRetries bounds the repetitions of one request to the authority.
const maxRetries = 5

// order resumes the order in r or places a new one, which it saves, and returns the certificate and key.
func (i *Issuer) order(ctx context.Context, accountKey []byte, host string, r *Record, save func() error) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	c, err := i.register(ctx, r.Directory, accountKey)
	if err != nil {
		return nil, err
	}
	var order *acme.Order
	if r.Order != "" {
		order, err = c.GetOrder(ctx, r.Order)
		if refusal, ok := errors.AsType[*acme.Error](err); err != nil && (!ok || refusal.StatusCode >= http.StatusTooManyRequests) {
			return nil, err // otherwise the authority has forgotten the order
		}
	}
	if order == nil || order.Status == acme.StatusInvalid {
		if order, err = c.AuthorizeOrder(ctx, acme.DomainIDs(host)); err != nil {
			return nil, err
		}
		if r.OrderKey, err = newKey(); err != nil {
			return nil, err
		}
		r.Order = order.URI
		if err := save(); err != nil {
			return nil, err
		}
	}
	if order.Status == acme.StatusPending {
		for _, url := range order.AuthzURLs {
			if err := authorize(ctx, c, url); err != nil {
				return nil, err
			}
		}
	}
	chain, err := finalize(ctx, c, host, r)
	return encode(chain, r.OrderKey), err
}

func (i *Issuer) register(ctx context.Context, directory string, accountKey []byte) (*acme.Client, error) {
	key, err := x509.ParseECPrivateKey(accountKey)
	if err != nil {
		return nil, err
	}
	if directory == "" { // the library would choose a public authority
		return nil, errors.New("routes.acme.directory is not set in the config file of every server")
	}
	c := &acme.Client{Key: key, DirectoryURL: directory, HTTPClient: i.Client, UserAgent: "supnode",
		RetryBackoff: func(n int, _ *http.Request, res *http.Response) time.Duration {
			if n > maxRetries || res != nil && (res.StatusCode == http.StatusTooManyRequests || res.Header.Get("Retry-After") != "") {
				return 0 // the next attempt obeys Retry-After
			}
			return 100 * time.Millisecond << n
		}}
	account := &acme.Account{}
	if i.Email != "" {
		account.Contact = []string{"mailto:" + i.Email}
	}
	if _, err := c.Register(ctx, account, acme.AcceptTOS); err != nil && !errors.Is(err, acme.ErrAccountAlreadyExists) {
		return nil, err
	}
	return c, nil
}

// authorize passes an HTTP-01 challenge. Every proxy can compute the answer, so it needs no preparation.
func authorize(ctx context.Context, c *acme.Client, url string) error {
	authz, err := c.GetAuthorization(ctx, url)
	if err != nil || authz.Status == acme.StatusValid {
		return err
	}
	n := slices.IndexFunc(authz.Challenges, func(c *acme.Challenge) bool { return c.Type == "http-01" })
	if n < 0 {
		return errors.New("the authority offers no HTTP-01 challenge")
	}
	if authz.Challenges[n].Status == acme.StatusPending {
		if _, err := c.Accept(ctx, authz.Challenges[n]); err != nil {
			return err
		}
	}
	_, err = c.WaitAuthorization(ctx, url)
	return err
}

// finalize returns the chain of an authorized order, which an earlier leader may have finalized.
func finalize(ctx context.Context, c *acme.Client, host string, r *Record) ([][]byte, error) {
	order, err := c.WaitOrder(ctx, r.Order)
	if err != nil {
		return nil, err
	}
	if order.Status == acme.StatusReady {
		key, err := x509.ParseECPrivateKey(r.OrderKey)
		if err != nil {
			return nil, err
		}
		csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{host}}, key)
		if err != nil {
			return nil, err
		}
		chain, _, failure := c.CreateOrderCert(ctx, order.FinalizeURL, csr, true)
		if failure == nil {
			return chain, nil
		}
		// The library cannot wait for the order if the response does not repeat its URL.
		if order, err = c.WaitOrder(ctx, r.Order); err != nil || order.Status != acme.StatusValid {
			return nil, cmp.Or(err, failure)
		}
	}
	return c.FetchCert(ctx, order.CertURL, true)
}
