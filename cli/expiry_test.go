package cli

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/expect"
)

func TestExpiredCertificateIsExplained(t *testing.T) {
	t.Parallel()
	for name, caValidity := range map[string]time.Duration{"node": 0, "CA": -time.Minute} {
		dir := t.TempDir()
		ca, err := rpc.NewCA(dir, caValidity)
		expect.NoError(t, err)
		if name == "CA" { // only the CLI still has the expired version
			expect.NoError(t, os.Link(dir+"/ca.pem", dir+"/expired.pem"))
			_, _, err := ca.Renew(rpc.CAName)
			expect.NoError(t, err)
		}
		files, err := ca.IssueNode(dir, "n1", []string{"127.0.0.1"}, -time.Minute-caValidity)
		expect.NoError(t, err)
		if name == "CA" {
			files.CA = dir + "/expired.pem"
		}
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		expect.NoError(t, err)
		s := httptest.NewUnstartedServer(http.NotFoundHandler())
		s.TLS, s.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{pair}}, log.New(io.Discard, "", 0)
		s.StartTLS()
		defer s.Close()
		status, _, errs := run(t, "status --ca-cert "+files.CA+" --addr "+s.URL, "")
		for _, want := range []string{"certificate has expired", "This machine's clock shows 20", "`supnode init --ssh", "the tool that issued it"} {
			if status != 1 || !strings.Contains(errs, want) {
				t.Errorf("expired %s: status %d, and no %q in\n%s", name, status, want, errs)
			}
		}
	}
}
