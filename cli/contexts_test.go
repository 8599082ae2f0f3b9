package cli

import (
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/contexts"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// newUser gives the test an empty working directory and no contexts, on a machine without a node.
// It returns a function that runs a command, checks its status and returns all its output.
func newUser(t *testing.T) func(status int, line string, want ...string) string {
	t.Chdir(t.TempDir())
	t.Setenv(contexts.DirEnv, t.TempDir())
	for _, name := range []string{"SUPNODE_ADDR", "SUPNODE_TOKEN", "SUPNODE_CA_CERT", "SUPNODE_CONTEXT"} {
		t.Setenv(name, "")
	}
	config, socket := session.ServiceConfig, session.ServiceSocket
	session.ServiceConfig, session.ServiceSocket = "service.yaml", filepath.Join(t.TempDir(), "s")
	t.Cleanup(func() { session.ServiceConfig, session.ServiceSocket = config, socket })
	return func(status int, line string, want ...string) string {
		t.Helper()
		got, out, errs := run(t, line, "from-stdin\n")
		for _, text := range want {
			if !strings.Contains(out+errs, text) {
				t.Errorf("%s: no %q in:\n%s%s", line, text, out, errs)
			}
		}
		if got != status {
			t.Fatalf("%s: status %d, want %d:\n%s%s", line, got, status, out, errs)
		}
		return out + errs
	}
}

func TestContextCommands(t *testing.T) {
	supnode := newUser(t)
	var tokens []string
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tokens = append(tokens, r.Header.Get("Authorization"))
		io.WriteString(w, `{"nodes": []}`)
	}))
	defer s.Close()
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("private")})
	if err := os.WriteFile("ca.pem", append(key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})...), 0o600); err != nil {
		t.Fatal(err)
	}
	add := "--ca-cert ca.pem --addr " + s.Listener.Addr().String()
	supnode(0, "context add prod --token-file - "+add, "current context is prod")
	supnode(0, "context add stage --token second "+add, "current context is prod")
	for line, want := range map[string]string{
		"context add prod " + add:                           "--replace",
		"context add local " + add:                          "reserved",
		"context add ../x " + add:                           "not a context name",
		"context add x":                                     "--addr is required",
		"context add x --addr ftp://a":                      "invalid node address",
		"context add x --addr a:1 --ca-cert none":           "no such file",
		"context add x --addr a:1 --ca-cert /dev/null":      "no PEM certificate",
		"context add x --addr a:1 --token 'a b'":            "invalid token",
		"context add x --addr a:1 --token-file ca.pem":      "expected one token",
		"context add x --addr a:1 --token a --token-file -": "not both",
		"context use prd":                                   "local, prod, stage",
		"context rm prd":                                    "local, prod, stage",
		"context rm local":                                  "built in",
		"nodes list --context prd":                          "local, prod, stage",
	} {
		supnode(session.ExitUsage, line, want)
	}
	if err := os.Remove("ca.pem"); err != nil {
		t.Fatal(err)
	}
	supnode(0, "nodes list -o json")
	supnode(0, "nodes list -o json --context stage")
	supnode(0, "context use stage")
	supnode(0, "nodes list -o json")
	t.Setenv("SUPNODE_TOKEN", "third")
	supnode(0, "nodes list -o json")
	if got := strings.ReplaceAll(strings.Join(tokens, " "), "Bearer ", ""); got != "from-stdin second second third" {
		t.Errorf("the tokens sent were %s", got)
	}
	if out := supnode(0, "context list", s.URL, "SUPNODE_TOKEN is set") + supnode(0, "context list -o json"); strings.Contains(out, "second") {
		t.Errorf("the list shows a token:\n%s", out)
	}
	if f, _ := contexts.Load(); strings.Contains(f.Contexts["prod"].CA, "PRIVATE") {
		t.Error("a private key was saved")
	}
	supnode(0, "context rm stage", "current context is local")
}

func TestInitSavesOneContextPerCluster(t *testing.T) {
	supnode := newUser(t)
	out := supnode(0, "init n1=10.0.0.1,n1.example.com n2=10.0.0.2 n3=10.0.0.3", "7101 between all hosts", "8101 to this machine",
		"scp cluster/n1/* root@n1.example.com:/etc/supnode/")
	token, _ := os.ReadFile("cluster/admin.token")
	if strings.Contains(out, "context use") || strings.Contains(out, strings.TrimSpace(string(token))) {
		t.Errorf("init printed:\n%s", out)
	}
	supnode(0, "config check cluster/n2/supnode.yaml", "server 2 of 3")
	supnode(0, "tls renew --dir cluster ca n1")
	supnode(0, "init --server n4=10.0.0.4", "servers add n4")
	supnode(0, "init a1=10.0.0.5", "an agent") // which must not receive the token
	supnode(session.ExitUsage, "init --dir other/cluster n1=10.1.0.1", "belongs to another cluster")
	if _, err := os.Stat("other"); err == nil {
		t.Error("a refused init wrote files")
	}
	supnode(0, "init --dir 'other/my cluster' --name stage n1=10.1.0.1", "context use stage", "scp 'other/my cluster/n1'/*", "does not survive")
	f, err := contexts.Load()
	if c := f.Contexts["cluster"]; err != nil || f.Current != "cluster" || len(f.Contexts) != 2 || c.Token+"\n" != string(token) ||
		strings.Join(c.Addrs, " ") != "https://n1.example.com:8101 https://10.0.0.2:8101 https://10.0.0.3:8101 https://10.0.0.4:8101" {
		t.Errorf("saved %+v, %v", f, err)
	}
}

func TestNewContextDoesNotRedirectScriptsOnANode(t *testing.T) {
	supnode := newUser(t)
	if err := os.WriteFile(session.ServiceConfig, []byte("node: {data_dir: .}"), 0o600); err != nil {
		t.Fatal(err)
	}
	supnode(0, "init n1=10.0.0.1", "context use cluster")
	supnode(0, "context rm cluster")
	supnode(0, "context add prod --addr 10.0.0.1:8101", "current context is local")
}

func TestConfigCheckWarnsOfAdminCertificateWithoutAddress(t *testing.T) {
	supnode := newUser(t)
	supnode(0, "tls init n1 n2=127.0.0.1 n3=api.example.com")
	for name, warns := range map[string]bool{"n1": true, "n2": false, "n3": false} {
		text := strings.ReplaceAll(`{node: {name: NODE, data_dir: data}, cluster: {servers: [{name: NODE, addr: "127.0.0.1:7101"}]},
			admin: {tls: {cert: NODE.pem, key: NODE-key.pem}}}`, "NODE", name)
		if err := os.WriteFile("node.yaml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if out := supnode(0, "config check node.yaml"); strings.Contains(out, "admin.tls.cert has no address") != warns {
			t.Errorf("%s: %s", name, out)
		}
	}
}

func TestLocalContextUsesTheSocketOfTheHost(t *testing.T) {
	newUser(t)
	expect := func(want string, args ...string) {
		t.Helper()
		c, cmd := &session.Session{}, &cobra.Command{}
		c.AddClientFlags(cmd)
		if err := cmd.ParseFlags(args); err != nil {
			t.Fatal(err)
		}
		if conn, err := c.Connection(); err != nil || strings.Join(conn.Addrs, ",") != want {
			t.Errorf("%q: got %q, %v; want %s", args, conn.Addrs, err, want)
		}
	}
	expect(httpclient.DefaultAddr)
	l, err := net.Listen("unix", session.ServiceSocket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	expect("unix:" + session.ServiceSocket)
	expect(httpclient.DefaultAddr, "--token=limited")
	expect(httpclient.DefaultAddr, "--addr="+httpclient.DefaultAddr)
}

func TestNothingIsIssuedUnderAReplacedCA(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	read := func(name string) string {
		text, err := os.ReadFile(name)
		expect.NoError(t, err)
		return string(text)
	}
	write := func(name, text string) { expect.NoError(t, os.WriteFile(name, []byte(text), 0o600)) }
	supnode := newUser(t)
	supnode(0, "init n1=10.0.0.1")
	created := time.Now().Unix()
	await.True(t, "the next second, which is the resolution of certificates", func() bool { return time.Now().Unix() > created })
	supnode(0, "tls init --dir new n1=10.0.0.1")
	supnode(0, "context add other --addr https://10.0.0.1:8101 --ca-cert new/ca.pem")
	supnode(0, "tls renew --dir cluster n1") // the context of this cluster still has its CA
	refuses := func(evidence string) {
		t.Helper()
		for _, line := range []string{"init n2=10.0.0.2", "tls renew --dir cluster n1", "tls renew --dir cluster ca", "tls init --dir cluster n3"} {
			supnode(1, line, "has been replaced", evidence)
		}
	}
	for file, text := range map[string]string{
		"cluster/ca.pem":    read("cluster/ca.pem") + read("new/ca.pem"),
		"cluster/n1/ca.pem": read("new/ca.pem"),
		"cluster/n1/n1.pem": read("new/n1.pem"),
	} {
		before := read(file)
		write(file, text)
		refuses(file)
		write(file, before)
	}
	supnode(0, "context rm cluster")
	refuses(`the context "other"`)

	write("cluster/ca.pem", read("new/ca.pem"))
	write("cluster/ca-key.pem", read("new/ca-key.pem"))
	supnode(0, "init n2=10.0.0.2")
	if read("cluster/n2/ca.pem") != read("new/ca.pem") {
		t.Error("the new host does not trust the new CA")
	}
}

func TestLeftoverOfTheOldCAIsNoEvidenceAgainstTheNewOne(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	nextSecond := func() { // the resolution of certificates
		now := time.Now().Unix()
		await.True(t, "the next second", func() bool { return time.Now().Unix() > now })
	}
	supnode := newUser(t)
	supnode(0, "tls init --dir pki n1")
	nextSecond()
	supnode(0, "tls init --dir new n1")
	nextSecond()
	supnode(0, "tls init --dir pki n2") // the old CA signs it after the new one was created
	nextSecond()
	move := func(files ...string) {
		for _, file := range files {
			expect.NoError(t, os.Rename("new/"+file, "pki/"+file))
		}
	}
	move("n1.pem", "n1-key.pem")
	supnode(1, "tls renew --dir pki n2", "has been replaced", "n1.pem")
	move("ca.pem", "ca-key.pem")
	supnode(0, "tls renew --dir pki n1")
}
