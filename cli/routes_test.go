//go:build integration

package cli_test

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/pebble"
)

// site is a shop whose nodes share one address for HTTP, unless that is empty, and have their own for HTTPS.
type site struct {
	*shop
	http, https map[supervisor.NodeName]string
}

func newSite(t *testing.T, servers, agents int, plain string, acme node.ACMEConfig) *site {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	s := &site{&shop{t: t, program: program, base: machine.Base(10) + 1}, map[supervisor.NodeName]string{}, map[supervisor.NodeName]string{}}
	keys := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(keys, []byte(strings.Repeat("A", 43)+"=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Cluster = supnodetest.New(t, servers, supnodetest.Agents(agents))
	for i, name := range s.Names() {
		s.http[name], s.https[name] = cmp.Or(plain, machine.Addr()), machine.Addr()
		s.Change(name, func(cfg *node.Config) {
			cfg.LeaseTTL, cfg.Exec = 10*time.Second, node.ExecConfig{Enabled: true, Allow: []string{"/**"}}
			cfg.Routes = node.RoutesConfig{HTTP: s.http[name], HTTPS: s.https[name], ACME: acme}
			if i < servers {
				cfg.Secrets.KeyFile = keys
			}
		})
	}
	s.Join(s.Names()...)
	s.Leader()
	return s
}

// serial returns the serial number of the certificate that a node presents, or "" if that is not valid.
func (s *site) serial(name supervisor.NodeName, roots *x509.CertPool) string {
	conn, err := tls.Dial("tcp", s.https[name], &tls.Config{ServerName: "shop.test", RootCAs: roots})
	if err != nil {
		return ""
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

func (s *site) expect(succeeds bool, text, stdin string, args ...string) {
	s.t.Helper()
	if out, ok := s.run(stdin, args...); ok != succeeds || !strings.Contains(out, text) {
		s.t.Errorf("supnode %s succeeded: %t; want %t and %q in\n%s", strings.Join(args, " "), ok, succeeds, text, out)
	}
}

// awaitStatus waits until status succeeds and prints a text. Nodes load certificates after the commit.
func (s *site) awaitStatus(text string) {
	s.t.Helper()
	s.Wait("status prints "+text, func() bool {
		out, ok := s.run("", "status")
		return ok && strings.Contains(out, text)
	})
}

// selfSigned returns a PEM certificate and its key.
func selfSigned(t *testing.T, host string) (cert, key string, roots *x509.CertPool) {
	return selfSignedFor(t, host, time.Hour)
}

func selfSignedFor(t *testing.T, host string, life time.Duration) (cert, key string, roots *x509.CertPool) {
	private, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{DNSNames: []string{host}, NotAfter: time.Now().Add(life)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	cert, roots = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(cert))
	der, _ = x509.MarshalPKCS8PrivateKey(private)
	return cert, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), roots
}

func TestRouteWithACertificateInASecret(t *testing.T) {
	machine.SkipIfShort(t)
	t.Parallel()
	s := newSite(t, 1, 1, machine.Addr(), node.ACMEConfig{})
	cert, key, roots := selfSigned(t, "shop.test")
	nextCert, nextKey, nextRoots := selfSigned(t, "shop.test")
	manifest := s.web("v1", "route: {hosts: [Shop.test], tls: cert}")
	s.expect(false, `secret "cert" does not exist`, manifest, "apply", "-")
	s.expect(true, "", cert+nextKey, "secrets", "put", "cert")
	s.expect(false, "private key does not match", manifest, "apply", "-")
	s.expect(true, "", cert+key, "secrets", "put", "cert")
	s.expect(false, "not for other.test", s.web("v1", "route: {hosts: [other.test], tls: cert}"), "apply", "-")
	s.expect(false, "not a host name", s.web("v1", "route: 'https://shop.test'"), "apply", "-")
	s.expect(true, "shop/web: https://shop.test:", manifest, "apply", "-")
	for _, name := range s.Names() {
		s.Wait("each node serves the certificate", func() bool { return s.serial(name, roots) != "" })
	}

	c, err := client.New(client.Config{Addrs: []string{s.AdminURL("n1")}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if routes, err := c.Routes(t.Context()); err != nil || len(routes) != 1 || routes[0].Child != "web" || routes[0].Expires == nil {
		t.Errorf("the client got the routes %+v: %v", routes, err)
	}

	rival := func(flags string) []string { // s.run appends arguments, which the program ignores
		return append(strings.Fields("run rival --env "+asWeb+"=1 "+flags), "--addr", s.AdminURL("n1"), "--", s.program)
	}
	s.expect(false, "because shop/web has it", "", rival("--route shop.test --route-tls cert")...)
	s.expect(false, "all routes of a host need the same", "", rival("--route shop.test --route-path /api --route-tls off")...)
	s.expect(true, "routes.acme.directory is not set", "", rival("--route new.test")...)
	s.expect(true, "warning: host shop.test: the certificate expires on", "", "status")
	s.awaitStatus("warning: host new.test: cannot obtain a certificate")
	s.expect(true, "", "", "stop", "rival/main")
	s.Wait("status reports the route without a backend", func() bool {
		out, _ := s.run("", "status")
		return strings.Contains(out, "warning: route new.test/ has no backend")
	})
	s.expect(false, "invalid secret name", "x", "secrets", "put", "acme:new.test")
	s.expect(true, "", "", "secrets", "rekey")

	s.expect(false, "is used by shop/web", "", "secrets", "delete", "cert")
	s.expect(false, "private key does not match", "", "secrets", "revert", "cert")
	s.expect(false, "private key does not match", nextCert+key, "secrets", "put", "cert")
	oldCert, oldKey, _ := selfSignedFor(t, "shop.test", -time.Hour)
	s.expect(false, "has expired", oldCert+oldKey, "secrets", "put", "cert")
	s.expect(true, "", oldCert+oldKey, "secrets", "put", "old")
	s.expect(false, "cannot replace the valid certificate of shop.test", s.web("v1", "route: {hosts: [shop.test], tls: old}"), "apply", "-")
	s.expect(false, "put its secret again", "", "certificates", "renew", "shop.test")
	s.expect(true, "", nextCert+nextKey, "secrets", "put", "cert")
	for _, name := range s.Names() {
		s.Wait("each node serves the new certificate", func() bool { return s.serial(name, nextRoots) != "" })
	}
	s.apply(s.web("v1", "route: {hosts: [shop.test], tls: cert, nodes: [n1]}"))
	s.Wait("only n1 serves the route", func() bool { return s.serial(s.Names()[1], nextRoots) == "" && s.serial("n1", nextRoots) != "" })
}

func TestSwitchToACMEKeepsTheCertificateWhileOrdersFail(t *testing.T) {
	machine.SkipIfShort(t)
	t.Parallel()
	s := newSite(t, 1, 1, machine.Addr(), node.ACMEConfig{Directory: "https://" + machine.Addr()})
	cert, key, roots := selfSigned(t, "shop.test")
	s.expect(true, "", cert+key, "secrets", "put", "cert")
	s.apply(s.web("v1", "route: {hosts: [shop.test], tls: cert}"))
	s.Wait("the agent serves the certificate", func() bool { return s.serial("a1", roots) != "" })
	s.apply(s.web("v1", "route: shop.test"))
	if s.serial("a1", roots) == "" {
		t.Error("the apply took the certificate away")
	}
	s.expect(true, "", "", "secrets", "rm", "cert")
	s.expect(false, "cannot renew the certificate of shop.test", "", "certificates", "renew", "shop.test")
	s.awaitStatus("host shop.test: cannot obtain a certificate")

	s.Kill("a1")
	s.Join("a1")
	s.Wait("the restarted agent listens", func() bool {
		conn, err := tls.Dial("tcp", s.https["a1"], &tls.Config{ServerName: "shop.test", RootCAs: roots})
		if err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("the agent listens without its certificate: %v", err)
		}
		return err == nil && conn.Close() == nil
	})
}

func TestNodeDoesNotAcceptHTTPSWithoutACertificate(t *testing.T) {
	machine.SkipIfShort(t)
	t.Parallel()
	s := newSite(t, 1, 0, machine.Addr(), node.ACMEConfig{})
	s.expect(true, "routes.acme.directory is not set", s.web("v1", "route: shop.test"), "apply", "-")
	if conn, err := net.Dial("tcp", s.https["n1"]); err == nil {
		conn.Close()
		t.Error("the node accepts a connection whose handshake must fail")
	}
}

func TestServerWithAnotherAuthorityRenewsWithTheFormerOne(t *testing.T) {
	machine.SkipIfShort(t)
	t.Parallel()
	s := newSite(t, 3, 0, machine.Addr(), node.ACMEConfig{Directory: "self-signed"})
	s.apply(s.web("v1", "route: shop.test"))
	s.awaitOutput("status", "certificate valid until") // apply waits only for a while
	stale := s.Follower()
	s.Kill(stale)
	s.Change(stale, func(cfg *node.Config) { cfg.Routes.ACME.Directory = "https://" + machine.Addr() })
	s.Join(stale)
	s.Wait("the server with the other authority leads", func() bool {
		s.run("", "raft", "transfer-leadership", string(stale))
		return s.Leader() == stale
	})
	s.awaitOutput("status", "routes.acme.directory differs from that of the leader "+string(stale)) // it now knows the route
	s.expect(true, "shop.test: renewed, valid until", "", "certificates", "renew", "shop.test")
	s.awaitOutput("status", "routes.acme.directory differs from that of the leader")
}

func TestSiteAnswersWhileAllProbesFail(t *testing.T) {
	machine.SkipIfShort(t)
	t.Parallel()
	plain, healthy := machine.Addr(), filepath.Join(t.TempDir(), "healthy")
	if err := os.WriteFile(healthy, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s := newSite(t, 1, 1, plain, node.ACMEConfig{})
	s.apply(fmt.Sprintf(`{name: shop, selector: spread, children: [{id: web, count: 2, command: %q, env: {%s: v1},
  ready: {command: [/usr/bin/test, -e, %q], recheck: 100ms}, route: {hosts: ["*.shop.test"], tls: off}}]}`, s.program, asWeb, healthy))
	s.awaitOutput("status", "to shop/web, 2 ready")
	s.awaitPage("http://"+plain, "no route has this host name") // a node listens
	os.Remove(healthy)
	s.Wait("no replica is ready", func() bool {
		routes := s.Node("n1").Routes(t.Context())
		return len(routes) == 1 && routes[0].Ready == 0
	})
	request, _ := http.NewRequest(http.MethodGet, "http://"+plain, nil)
	request.Host, request.Close = "anna.shop.test", true
	res, err := new(http.Transport).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	if res.Body.Close(); res.StatusCode != http.StatusOK {
		t.Errorf("a visitor gets %s", res.Status)
	}
}

func TestRoutesAndPublishedPortsShareNoAddress(t *testing.T) {
	machine.SkipIfShort(t)
	t.Parallel()
	plain := machine.Addr()
	s := newSite(t, 1, 1, plain, node.ACMEConfig{})
	const route = "route: {hosts: [shop.test], tls: off}"
	publish := func(addr string) string { return fmt.Sprintf("publish: %q", addr) }
	blog := func(fields string) string {
		return fmt.Sprintf("{name: blog, children: [{id: web, command: %q, env: {%s: v1}, update: {monitor: 0s}, %s}]}", s.program, asWeb, fields)
	}
	s.expect(false, "while blog/web publishes "+plain, blog(route+", "+publish(plain)), "apply", "-")
	s.apply(blog(publish(plain)))
	s.expect(false, "while blog/web publishes "+plain, s.web("v1", route), "apply", "--dry-run", "-")
	s.expect(false, "change routes.http in", s.web("v1", route), "apply", "-")
	s.apply(blog(route)) // the route takes the place of the port

	s.apply(blog(route + ", " + publish(s.https["a1"]))) // without TLS, nothing listens for HTTPS
	s.expect(false, "node a1 cannot serve routes on "+s.https["a1"], s.web("v1", "route: secure.test"), "apply", "-")
}

func TestStatusReportsAnAddressForRoutesThatIsTaken(t *testing.T) {
	machine.SkipIfShort(t)
	t.Parallel()
	held, err := net.Listen("tcp", machine.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	s := newSite(t, 1, 1, held.Addr().String(), node.ACMEConfig{})
	s.apply(s.web("v1", "route: {hosts: [shop.test], tls: 'off'}"))
	reported := func() bool {
		out, _ := s.run("", "status")
		return strings.Contains(out, "cannot listen on "+held.Addr().String()+" for routes: address already in use")
	}
	s.Wait("status reports the address", reported)
	held.Close()
	s.Wait("one listener satisfies both nodes of the host", func() bool { return !reported() })
}

func TestCertificateIsRenewedByTheNextLeaderAndServedWithoutOne(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	plain := machine.Addr()
	ca := pebble.Start(t, plain, 45*time.Second)
	s := newSite(t, 3, 1, plain, node.ACMEConfig{Directory: ca.Directory, CA: ca.CA})
	s.apply(s.web("v1", "route: shop.test"))
	var first, second string
	for _, name := range s.Names() {
		s.Wait("each node serves the certificate", func() bool { first = s.serial(name, ca.Roots); return first != "" })
	}
	survivor := s.Follower()
	s.Kill(s.Leader())
	for giveUp := time.Now().Add(time.Minute); second == "" || second == first; second = s.serial(survivor, ca.Roots) {
		if time.Sleep(100 * time.Millisecond); time.Now().After(giveUp) {
			t.Fatalf("no renewal: %+v", s.Node(survivor).Routes(t.Context()))
		}
	}
	survivor = s.Follower()
	s.Wait("the follower has the renewed certificate", func() bool { return s.serial(survivor, ca.Roots) == second })
	s.Kill(s.Leader())
	s.Kill("a1")
	s.Join("a1")
	s.Wait("a restarted agent serves it without a quorum", func() bool { return s.serial("a1", ca.Roots) == second })
	if n := ca.Orders(); n != 2 {
		t.Errorf("the cluster placed %d orders", n)
	}
}

// The cases are not parallel. Each sends 450 requests a second, and together with other tests they can overload
// a slow machine. A stall of a second then lets gunicorn close a connection that the proxy is about to reuse.
func TestDeployOfCommonServersFailsNoKeepAliveRequest(t *testing.T) {
	machine.SkipUnlessLong(t)
	for program, app := range map[string]struct{ file, text, fields string }{
		"gunicorn": {"shop.py", "import time\ndef wsgi(_, respond):\n time.sleep(0.01); respond('200 OK', [('Content-Length', '2')]); return [b'ok']",
			`args: [--bind, "127.0.0.1:${PORT}", --threads, "4", "shop:wsgi"], stop_signal_to: main`},
		"node": {"shop.js", "require('http').createServer((_, res) => setTimeout(() => res.end('ok'), 10)).listen(process.env.PORT, '127.0.0.1')", "args: [shop.js]"},
		"nginx": {"nginx.conf", "daemon off; master_process off; pid @.pid; events {} http { access_log off; server { listen 127.0.0.1:@; return 200 ok; } }",
			`args: [-c, "sed s/@/$PORT/g nginx.conf > $PORT.conf; exec nginx -e stderr -p . -c $PORT.conf"]`},
	} {
		t.Run(program, func(t *testing.T) {
			command, err := exec.LookPath(program)
			if err != nil {
				t.Skip(program, "is not installed")
			} else if program == "nginx" {
				command = "/bin/sh"
			}
			dir, plain := t.TempDir(), machine.Addr()
			if err := os.WriteFile(filepath.Join(dir, app.file), []byte(app.text), 0o600); err != nil {
				t.Fatal(err)
			}
			s := newSite(t, 1, 1, plain, node.ACMEConfig{})
			deploy := func(version string) {
				s.apply(fmt.Sprintf(`{name: shop, selector: spread, children: [{id: web, count: 3, command: %s, dir: %s, %s, env: {VERSION: %s, PATH: %q},
  ready: {http: /}, update: {monitor: 0s}, route: {hosts: [shop.test], tls: off}}]}`, command, dir, app.fields, version, os.Getenv("PATH")))
			}
			deploy("v1")
			s.Wait("the route is served", func() bool { return s.get("n1", "/") == "200 ok" })
			ctx, stop := context.WithCancel(t.Context())
			var clients sync.WaitGroup
			defer clients.Wait()
			defer stop()
			for range 9 {
				client := &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("tcp", plain) }}}
				clients.Go(func() {
					defer client.CloseIdleConnections()
					for range time.Tick(20 * time.Millisecond) {
						res, err := client.Post("http://shop.test/", "", nil)
						if err != nil {
							t.Error(err)
							return
						}
						body, _ := io.ReadAll(res.Body)
						if res.Body.Close(); string(body) != "ok" {
							t.Errorf("%s: %s", res.Status, body)
						}
						if ctx.Err() != nil {
							return
						}
					}
				})
			}
			deploy("v2")
		})
	}
}

// flakyApp serves /sick with 500, /events as an endless stream, and /slow after its file "finish" exists.
const flakyApp = `
import http.server, os, time
class H(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/slow":
            open("began", "w").close()
            while not os.path.exists("finish"): time.sleep(0.05)
        self.send_response(500 if self.path.startswith("/sick") else 200)
        self.send_header("Content-Type", "text/event-stream" if self.path == "/events" else "text/plain")
        self.end_headers()
        self.wfile.write(os.environ["VERSION"].encode())
        if self.path == "/events": time.sleep(999)
http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), H).serve_forever()
`

// newFlakySite returns a site whose nodes have their own addresses for HTTP, and the manifest of flakyApp.
func newFlakySite(t *testing.T, servers, agents int) (s *site, dir string, manifest func(version string) string) {
	machine.SkipIfShort(t)
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("python3 is not installed")
	}
	t.Parallel()
	dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "app.py"), []byte(flakyApp), 0o600); err != nil {
		t.Fatal(err)
	}
	return newSite(t, servers, agents, "", node.ACMEConfig{}), dir, func(version string) string {
		return fmt.Sprintf(`{name: shop, children: [{id: web, command: %s, args: [app.py], dir: %s, env: {VERSION: %s}, selector: {node: n1},
  ready: {http: /}, route: {hosts: [shop.test], tls: off}}]}`, python, dir, version)
	}
}

// open requests a path of shop.test from a node.
func (s *site) open(at supervisor.NodeName, path string) (*http.Response, error) {
	q, _ := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+s.http[at]+path, nil)
	q.Host, q.Close = "shop.test", true
	return http.DefaultTransport.RoundTrip(q)
}

// get returns the status and the body of a response, or the error.
func (s *site) get(at supervisor.NodeName, path string) string {
	res, err := s.open(at, path)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return fmt.Sprint(res.StatusCode, " ", string(body))
}

// awaitOutput waits until a command prints all the texts, and returns its output.
func (s *site) awaitOutput(command string, texts ...string) (out string) {
	s.t.Helper()
	await.Nil(s.t, "the output of "+command, func() error {
		out, _ = s.run("", strings.Fields(command)...)
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return fmt.Errorf("%q is missing from\n%s", text, out)
			}
		}
		return nil
	})
	return out
}

func TestFailingRouteIsInStatusAndTheAccessLog(t *testing.T) {
	s, _, manifest := newFlakySite(t, 1, 1)
	s.apply(manifest("v1"))
	for _, name := range s.Names() {
		s.Wait("each node serves the route", func() bool { return s.get(name, "/") == "200 v1" })
	}
	s.Wait("status sees the failures", func() bool {
		s.get("n1", "/sick?token=hidden")
		s.get("a1", "/sick?token=hidden")
		out, _ := s.run("", "status")
		return strings.Contains(out, "is failing")
	})
	s.awaitOutput("status", "critical: route shop.test/ is failing: ", "shop/web: the replica answered with status 500", "requests failed in the last minute")
	if log := s.awaitOutput("logs shop --access --since 1h", "status=500 method=GET scheme=http host=shop.test path=/sick ", "node=n1 replica=shop/web", "node=a1"); strings.Contains(log, "hidden") {
		t.Errorf("the log has a query:\n%s", log)
	}
	getOnce("http://" + s.http["n1"] + "/lost")
	if log := s.awaitOutput("logs --access -n 2", "path=/sick", `path=/lost`, "no route has this host name"); strings.Count(log, "\n") != 2 {
		t.Errorf("the last two lines are\n%s", log)
	}
	s.expect(false, "takes only a top-level supervisor", "", "logs", "shop/web", "--access")
	s.Wait("status sees the recovery", func() bool {
		s.get("a1", "/")
		out, _ := s.run("", "status")
		return !strings.Contains(out, "is failing")
	})
}

func TestDeployWaitsForRequestsButNotForStreams(t *testing.T) {
	machine.SkipUnlessLong(t)
	s, dir, manifest := newFlakySite(t, 1, 1)
	s.apply(manifest("v1"))
	s.Wait("the agent serves the route", func() bool { return s.get("a1", "/") == "200 v1" })
	events, err := s.open("a1", "/events")
	if err != nil {
		t.Fatal(err)
	}
	defer events.Body.Close()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	expectPage := func(path, want string) {
		if got := s.get("a1", path); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
	tasks.Go(func() { expectPage("/slow", "200 v1") })
	s.Wait("the slow request has begun", func() bool { _, err := os.Stat(filepath.Join(dir, "began")); return err == nil })
	tasks.Go(func() { s.expect(true, "", manifest("v2"), "apply", "-") })
	if _, err := io.ReadAll(events.Body); err != nil {
		t.Errorf("the stream did not end in order: %v", err)
	}
	tasks.Go(func() { expectPage("/", "200 v2") })
	time.Sleep(20 * time.Second) // the duration that a request must survive
	if err := os.WriteFile(filepath.Join(dir, "finish"), nil, 0o600); err != nil {
		t.Error(err)
	}
}

func TestStatusReportsCrashLoopsAndKnowsNothingWithoutAQuorum(t *testing.T) {
	s, _, manifest := newFlakySite(t, 3, 0)
	s.apply(manifest("v1"))
	s.run(`{name: mail, restart_intensity: {max_restarts: 1000}, children: [{id: send, command: /bin/sh, args: [-c, "sleep 0.3; exit 3"]}]}`,
		"apply", "-") // it fails if it sees the first crash
	s.awaitOutput("status", "warning: mail/send is in a crash loop", "last with: exit status 3", "to shop/web, 1 ready")
	s.expect(true, "", "", "stop", "mail/send")
	if out := s.awaitOutput("status"); strings.Contains(out, "crash loop") {
		t.Errorf("a stopped child is in a crash loop:\n%s", out)
	}
	s.Kill("n3")
	s.awaitOutput("status", "warning: n3: it is down")
	s.Kill("n2")
	s.awaitOutput("status", "critical: n1: it cannot reach a leader", "to shop/web, readiness unknown")
}
