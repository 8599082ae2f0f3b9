// Package pebble runs Pebble, the ACME test server of Let's Encrypt, on loopback.
package pebble

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

// Authority is a running Pebble.
type Authority struct {
	Directory string
	CA        string         // the file of the certificate that Directory presents
	Client    *http.Client   // trusts CA
	Roots     *x509.CertPool // sign the certificates that it issues
	process   *process.Process
}

// Start starts an authority that resolves every name to 127.0.0.1, and sends its challenges to the port
// of the address web. It skips the test if Pebble is not installed.
func Start(t *testing.T, web string, lifetime time.Duration) *Authority {
	if _, err := exec.LookPath("pebble"); err != nil {
		t.Skip("pebble is not installed")
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	lender := httptest.NewTLSServer(nil) // of a certificate for 127.0.0.1
	lender.Close()
	key, err := x509.MarshalPKCS8PrivateKey(lender.TLS.Certificates[0].PrivateKey)
	check(err)
	dir, listen, management, dns := t.TempDir(), machine.Addr(), machine.Addr(), machine.Addr()
	a := &Authority{Directory: "https://" + listen + "/dir", CA: filepath.Join(dir, "ca.pem"), Client: lender.Client(), Roots: x509.NewCertPool()}
	check(os.WriteFile(a.CA, append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))
	_, port, _ := net.SplitHostPort(web)
	config := filepath.Join(dir, "pebble.json")
	check(os.WriteFile(config, fmt.Appendf(nil, `{"pebble": {"listenAddress": %q, "managementListenAddress": %q, "certificate": %[3]q,
		"privateKey": %[3]q, "httpPort": %s, "certificateValidityPeriod": %d}}`, listen, management, a.CA, port, lifetime/time.Second), 0o600))
	resolver := process.Start(t, exec.Command("pebble-challtestsrv", "-dns01", dns, "-management", machine.Addr(),
		"-defaultIPv6", "", "-http01", "", "-https01", "", "-tlsalpn01", ""))
	t.Cleanup(resolver.Kill)
	cmd := exec.Command("pebble", "-config", config, "-dnsserver", dns)
	cmd.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0")
	a.process = process.Start(t, cmd)
	t.Cleanup(a.process.Kill)
	await.Nil(t, "pebble starts", func() error {
		for _, addr := range []string{dns, listen} {
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				return fmt.Errorf("%w\n%s%s", err, resolver.Said(), a.process.Said())
			}
			conn.Close()
		}
		res, err := a.Client.Get("https://" + management + "/roots/0")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		root, err := io.ReadAll(res.Body)
		a.Roots.AppendCertsFromPEM(root)
		return err
	})
	return a
}

// Orders returns how many orders the authority has received.
func (a *Authority) Orders() int { return strings.Count(a.process.Said(), "Added order") }
