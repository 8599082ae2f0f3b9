package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

func TestTLSInitCreatesUsableFiles(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "certs")
	for _, line := range []string{"tls init --dir " + dir + " n1 n2=10.0.0.2,n2.example.com", "tls init --dir " + dir + " n3"} {
		status, out, errs := run(t, line, "")
		if status != 0 || !strings.Contains(out, "cert: "+dir) {
			t.Fatalf("%s: status %d, %q, %q", line, status, out, errs)
		}
	}
	for _, c := range []struct {
		line, want string
		status     int
	}{
		{"tls init --dir " + dir + " n1", "n1", 1}, // nothing is overwritten
		{"tls init --dir " + dir + " n4 N_4", `"N_4" is not a node name`, 2},
		{"tls init --dir " + dir + " n4 ca", "reserved for the CA", 2},
	} {
		if status, _, errs := run(t, c.line, ""); status != c.status || !strings.Contains(errs, c.want) {
			t.Errorf("%s: status %d, %q", c.line, status, errs)
		}
	}
	if status, _, errs := run(t, "tls init", ""); status != 2 || !strings.Contains(errs, "NODE is missing") {
		t.Errorf("status %d, %q", status, errs)
	}
}

// Following the advice of config check clears its certificate warning.
func TestExpiringCertificatesAreReportedAndRenewed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca, err := rpc.NewCA(dir, 20*24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range []sup.NodeName{"n1", "n2"} {
		if _, err := ca.IssueNode(dir, node, nil, 0); err != nil {
			t.Fatal(err)
		}
	}
	check := func(cert string) (int, string) {
		t.Helper()
		file := filepath.Join(dir, "n1.yaml")
		text := "node: {name: n1, data_dir: data}\ncluster:\n  servers: [{name: n1, addr: 127.0.0.1:7101}]\n" +
			"admin: {tls: {cert: n2.pem, key: n2-key.pem}}\nrpc: {tls: {ca: ca.pem, cert: " + cert + ".pem, key: " + cert + "-key.pem}}\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		status, _, errs := run(t, "config check "+file, "")
		return status, errs
	}
	status, errs := check("n1")
	for _, want := range []string{"n1.pem (rpc.tls.cert) expires in 19 days", "ca.pem (rpc.tls.ca) expires in 19 days", "`supnode tls renew ca`", "n2.pem (admin.tls.cert) expires"} {
		if status != 0 || !strings.Contains(errs, want) {
			t.Errorf("status %d, no %q in\n%s", status, want, errs)
		}
	}
	if status, errs := check("n2"); status != 1 || !strings.Contains(errs, "is the certificate of n2, not of node n1") {
		t.Errorf("status %d, %q", status, errs)
	}
	if status, out, errs := run(t, "tls renew --dir "+dir+" ca n1 n2", ""); status != 0 || strings.Count(out, "is valid until") != 3 {
		t.Errorf("status %d, %q, %q", status, out, errs)
	}
	if status, errs := check("n1"); status != 0 || strings.Contains(errs, "expires") {
		t.Errorf("status %d, %q", status, errs)
	}
}

func TestNodeAdoptRejectsInvalidDataDir(t *testing.T) {
	t.Parallel()
	if status, _, errs := run(t, "node adopt "+t.TempDir(), ""); status != 1 || !strings.Contains(errs, "not a node's data directory") {
		t.Errorf("status %d, %q", status, errs)
	}
}
