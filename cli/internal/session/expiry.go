package session

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/supnode/supnode/internal/host/reload"
)

// IsExpired reports whether a request failed because a certificate has expired or is not valid yet.
func IsExpired(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired
}

// explainExpiry adds this machine's time to an error that satisfies IsExpired, because a wrong clock
// causes the same error, and the remedy.
func explainExpiry(err error) error {
	return fmt.Errorf("%w\nThis machine's clock shows %s. If that is right, %s; if you set them up in another way, "+
		"renew the certificate with `supnode tls renew` or the tool that issued it. If the CA has been renewed already, "+
		"get the new ca.pem. See docs/operating/certificates.md", err, time.Now().UTC().Format(time.RFC3339), reload.RunInit)
}
