// Package pebble is an implementation detail that runs Pebble, the ACME test server of Let's Encrypt,
// on loopback.
package pebble

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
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

	management string
	process    *process.Process
}

// Start starts an authority that resolves every name to 127.0.0.1, and sends its challenges to the port
// of the address web. It skips the test if Pebble is not installed.
func Start(t *testing.T, web string, lifetime time.Duration) *Authority {
	if _, err := exec.LookPath("pebble"); err != nil {
		t.Skip("pebble is not installed")
	}
	listen, dns := machine.Addr(), machine.Addr()
	a, cmd, err := Prepare(t.TempDir(), listen, machine.Addr(), dns, web, lifetime)
	if err != nil {
		t.Fatal(err)
	}
	resolver := process.Start(t, Resolver(dns, machine.Addr(), "127.0.0.1"))
	t.Cleanup(resolver.Kill)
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
		return a.LoadRoots()
	})
	return a
}

// Resolver returns the command of a name server that answers every query with ip.
func Resolver(listen, management, ip string) *exec.Cmd {
	return exec.Command("pebble-challtestsrv", "-dns01", listen, "-management", management,
		"-defaultIPv4", ip, "-defaultIPv6", "", "-http01", "", "-https01", "", "-tlsalpn01", "")
}

// Prepare writes the files of an authority to dir. The caller starts the command, and then calls LoadRoots.
// The authority's own certificate is valid for 127.0.0.1 and example.com.
func Prepare(dir, listen, management, dns, web string, lifetime time.Duration) (*Authority, *exec.Cmd, error) {
	lender := httptest.NewTLSServer(nil) // of that certificate
	lender.Close()
	key, err := x509.MarshalPKCS8PrivateKey(lender.TLS.Certificates[0].PrivateKey)
	if err != nil {
		return nil, nil, err
	}
	a := &Authority{
		Directory: "https://" + listen + "/dir", CA: filepath.Join(dir, "ca.pem"),
		Client: lender.Client(), Roots: x509.NewCertPool(), management: management,
	}
	pair := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	_, port, _ := net.SplitHostPort(web)
	config := filepath.Join(dir, "pebble.json")
	settings := fmt.Appendf(nil, `{"pebble": {"listenAddress": %q, "managementListenAddress": %q, "certificate": %[3]q,
		"privateKey": %[3]q, "httpPort": %s, "certificateValidityPeriod": %d}}`, listen, management, a.CA, port, lifetime/time.Second)
	cmd := exec.Command("pebble", "-config", config, "-dnsserver", dns)
	cmd.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0")
	return a, cmd, errors.Join(os.WriteFile(a.CA, pair, 0o600), os.WriteFile(config, settings, 0o600))
}

// LoadRoots fills Roots. It fails until the authority has started.
func (a *Authority) LoadRoots() error {
	res, err := a.Client.Get("https://" + a.management + "/roots/0")
	if err != nil {
		return err
	}
	defer res.Body.Close()
	root, err := io.ReadAll(res.Body)
	a.Roots.AppendCertsFromPEM(root)
	return err
}

// Orders returns how many orders the authority has received.
func (a *Authority) Orders() int { return strings.Count(a.process.Said(), "Added order") }
