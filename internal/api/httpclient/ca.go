package httpclient

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"

	"github.com/supnode/supnode/internal/textutil/pemfile"
)

// TrustCA verifies servers against the certificates in a PEM file instead of the system's roots.
// Call it before the first request.
func (c *Client) TrustCA(file string) error {
	pem, err := pemfile.Read(file)
	if err != nil {
		return fmt.Errorf("read the CA certificate: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return fmt.Errorf("%s contains no PEM certificate", file)
	}
	c.http.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots}
	return nil
}
