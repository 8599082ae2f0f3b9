//go:build integration

package e2e

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/pebble"
)

// sites is a cluster of three nodes that serve routes with certificates from Pebble.
type sites struct {
	*harness.Cluster
	https map[string]string // by node
}

func startSites(t *testing.T) *sites {
	challenges := machine.Addr()
	ca := pebble.Start(t, challenges, time.Hour)
	s := &sites{harness.New(t, harness.Config{}), map[string]string{}}
	for i, plain := range []string{challenges, machine.Addr(), machine.Addr()} {
		name := s.Names()[i]
		s.https[name] = machine.Addr()
		s.Must(s.Node(name).Configure(fmt.Sprintf("routes: {http: %q, https: %q, acme: {directory: %q, ca: %q}}",
			plain, s.https[name], ca.Directory, ca.CA)))
	}
	s.StartNodes(s.Names()...)
	return s
}

// manifest writes APP.yaml, whose one replica runs on n1, and returns the command that applies it.
func (s *sites) manifest(app, version, fields string) (apply string) {
	self, err := os.Executable()
	s.Must(err)
	s.Write(app+".yaml", fmt.Sprintf(`{name: %s, children: [{id: web, selector: {node: n1}, command: %q, env: {ROLE: web, V: %q},
  update: {monitor: 0s}, %s}]}`,
		app, self, version, fields))
	return "supnode apply --watch 0 " + app + ".yaml"
}

// visit returns the status and the body of a request at a node, or its error.
func (s *sites) visit(node, path, credentials string) string {
	q, _ := http.NewRequestWithContext(s.Ctx, "GET", "https://"+s.https[node]+path, nil)
	q.Host, q.Close = "shop.test", true
	if user, password, ok := strings.Cut(credentials, ":"); ok {
		q.SetBasicAuth(user, password)
	}
	res, err := (&http.Transport{TLSClientConfig: &tls.Config{ServerName: q.Host, InsecureSkipVerify: true}}).RoundTrip(q)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return fmt.Sprint(res.StatusCode, " ", string(body))
}

// expect does not wait, because a command returns only when every node enforces its rules.
func (s *sites) expect(credentials, want string) {
	s.Helper()
	for node := range s.https {
		if got := s.visit(node, "/slow", credentials); !strings.HasPrefix(got, want) {
			s.Fatalf("%s answers %q for the credentials %q, want %q", node, got, credentials, want)
		}
	}
}

// omits runs a script whose output must not contain a text.
func (s *sites) omits(script, text string) {
	s.Helper()
	if out := s.Run(script); strings.Contains(out, text) {
		s.Errorf("%s prints %q, want no mention of it", script, text)
	}
}

func (s *sites) await(path, want string) {
	s.Helper()
	for node := range s.https {
		await.True(s, node+" answers "+want, func() bool { return strings.HasPrefix(s.visit(node, path, ""), want) })
	}
}

func TestRulesOfARouteChangeAtOnceWithoutARestart(t *testing.T) {
	t.Parallel()
	s := startSites(t)
	const protected = "route: {hosts: [shop.test], password: users}"
	s.Refuses(s.manifest("shop", "1", protected), `secret "users" does not exist`)
	s.Run("echo hunter2 | supnode secrets put users")
	s.Refuses(s.manifest("shop", "1", protected), "USER:PASSWORD")
	s.Run("echo anna:one | supnode secrets put users")
	s.Run(s.manifest("shop", "1", protected))
	s.await("/", "401") // the authority has passed the password
	process := s.visit("n1", "/slow", "anna:one")
	s.expect("anna:one", process)
	s.Run("supnode certificates renew shop.test", "renewed")

	s.omits("echo anna:two | supnode secrets put users", "next start")
	s.expect("anna:one", "401")
	s.expect("anna:two", process)
	s.Refuses("echo 'anna:$apr1$a$b' | supnode secrets put users", "other than bcrypt", "nothing was changed")
	s.Refuses("supnode secrets rm users", "is used by shop/web")
	s.Refuses(s.manifest("api", "1", "route: {hosts: [shop.test], path: /api}"), "password: off")

	s.Run(s.manifest("shop", "1", "route: {hosts: [shop.test], allow: [192.0.2.0/24]}"))
	s.expect("anna:two", "403 the address 127.0.0.1")
	s.Run(s.manifest("shop", "1", "route: shop.test"))
	s.expect("", process)
	s.Run(s.manifest("api", "1", "route: {hosts: [shop.test], path: /api}"))
	s.Refuses(s.manifest("shop", "1", protected), "api/web has the open route shop.test/api")
	s.Run("supnode rm --force api")

	s.Run("supnode maintenance on shop --message 'Back soon'", "maintenance is on")
	s.expect("", "503 Back soon")
	s.Run(s.manifest("shop", "2", "route: shop.test") + " && supnode rollback --watch 0 shop")
	s.expect("", "503 Back soon")
	s.Run("supnode status", "1 ready, in maintenance")
	s.omits("supnode status", "requests failed")
	s.Run("supnode sup list", "running, in maintenance")
	s.Run("supnode status shop", "Back soon", "supnode maintenance off shop")
	s.Run("supnode maintenance on shop --allow 127.0.0.0/8")
	s.expect("", "200")
	s.Run("supnode maintenance off shop")
	s.omits("supnode status shop", "maintenance")

	s.Kill("n3")
	delete(s.https, "n3")
	s.Await("supnode nodes list | grep n3", "down")
	s.Run(s.manifest("shop", "1", protected), "node n3 is down or has not confirmed")
	s.expect("", "401")
	s.omits(s.manifest("shop", "1", protected), "n3")
	s.Run("supnode rollback --dry-run shop", "keeps its password")
	s.Run("supnode rollback --watch 0 shop", "keeps its password")
	s.expect("", "401")
	s.Run("echo anna:three | supnode secrets put users", "node n3 is down")
}

func TestStoppedAppAnswersUntilItsRouteIsClaimed(t *testing.T) {
	t.Parallel()
	s := startSites(t)
	s.Run(s.manifest("shop", "1", "route: shop.test") + " && " + s.manifest("api", "1", "route: {hosts: [shop.test], path: /api}"))
	s.await("/slow", "200")
	s.Run("supnode stop api")
	s.await("/api/slow", "503 This site is not running")
	s.Run("supnode status", "/api answers 503, because api is stopped")
	s.Run("supnode rm --force api && supnode stop shop")
	s.await("/", "503 This site is not running")

	s.Terminate("n2")
	s.StartNodes("n2")
	s.await("/", "503 This site is not running") // n2 has fetched the certificate again
	s.omits("supnode status | grep -v 'is stopped$'", "shop.test")
	s.Refuses("supnode certificates renew shop.test", "no route has the host")

	// Only the stopped app uses the listener, which gives way.
	s.Run(s.manifest("edge", "1", fmt.Sprintf("publish: {listen: %q, nodes: [n1]}", s.https["n1"])))
	await.True(t, "the published port works", func() bool { _, err := harness.Get(s.https["n1"]); return err == nil })
	s.Run("supnode rm --force edge")
	s.await("/", "503 This site is not running")

	s.Run("supnode sup resume shop")
	s.await("/slow", "200")
	s.Run("supnode stop shop && " + s.manifest("next", "1", "route: shop.test"))
	s.await("/slow", "200")
	s.Run("supnode rm --force next")
	s.await("/", "dial tcp") // the route does not return to shop
}

func TestProtectedCommandAcceptsOnlyLoopbackConnections(t *testing.T) {
	t.Parallel()
	machine.NeedPidfds(t)
	_, port, _ := net.SplitHostPort(machine.Addr())
	direct := net.JoinHostPort(ownAddress(t), port) // the kernel treats it like a connection from another host
	isOpen := func() bool { _, err := harness.Get(direct); return err == nil }
	s := startSites(t)
	apply := func(rules string) {
		command := s.manifest("shop", "1", "port: "+port+", route: {hosts: [shop.test]"+rules+"}")
		s.Run("sed -i 's/ROLE: web/&, LISTEN_HOST: 0.0.0.0/' shop.yaml && " + command)
	}
	apply("")
	s.await("/", "200")
	process := s.visit("n1", "/slow", "")
	await.True(t, "the port of the open site answers", isOpen)

	s.Run("echo anna:one | supnode secrets put users")
	apply(", password: users")
	await.True(t, "the port is closed", func() bool { return !isOpen() })
	s.expect("anna:one", process)

	s.Run("supnode restart shop/web")
	await.True(t, "the route works", func() bool { return strings.HasPrefix(s.visit("n2", "/", "anna:one"), "200") })
	await.True(t, "the port of the next process is closed", func() bool { return !isOpen() })
}

func TestProtectedCommandIsConfinedBeforeItIsReady(t *testing.T) {
	t.Parallel()
	machine.NeedPidfds(t)
	_, port, _ := net.SplitHostPort(machine.Addr())
	answers := func(host string) bool { _, err := harness.Get(net.JoinHostPort(host, port)); return err == nil }
	outside := ownAddress(t)
	s := startSites(t)
	apply := s.manifest("shop", "1", fmt.Sprintf("port: %s, init_timeout: 1h, ready: {command: [/usr/bin/test, -e, %q]}, "+
		"route: {hosts: [shop.test], allow: [192.0.2.1]}", port, s.Path("loaded")))
	applied := make(chan error, 1)
	go func() {
		_, err := s.Try("sed -i 's/ROLE: web/&, LISTEN_HOST: 0.0.0.0/' shop.yaml && " + apply)
		applied <- err
	}()
	await.True(t, "the command listens", func() bool { return answers("127.0.0.1") })
	await.True(t, "the port is closed to other hosts", func() bool { return !answers(outside) && answers("127.0.0.1") })
	s.Write("loaded", "")
	s.Must(<-applied)
}

// ownAddress returns an IPv4 address of this host other than a loopback address.
func ownAddress(t *testing.T) string {
	addrs, _ := net.InterfaceAddrs()
	for _, addr := range addrs {
		if n, ok := addr.(*net.IPNet); ok && n.IP.To4() != nil && !n.IP.IsLoopback() {
			return n.IP.String()
		}
	}
	t.Skip("the host has only loopback addresses")
	return ""
}

// A node with a keeper, as on every installed host, reaches its retired proxy through a socket of its own.
func TestMaintenanceEndsAStreamFromBeforeARestart(t *testing.T) {
	t.Parallel()
	s, addr := &sites{Cluster: harness.New(t, harness.Config{})}, machine.Addr()
	s.Keeper = true
	s.Must(s.Node("n1").Configure(fmt.Sprintf("routes: {http: %q}", addr)))
	s.StartNodes(s.Names()...)
	s.Run(s.manifest("shop", "1", `route: {hosts: [shop.test], tls: "off", nodes: [n1]}`))
	q, _ := http.NewRequestWithContext(s.Ctx, "GET", "http://"+addr+"/events", nil)
	q.Host = "shop.test"
	var stream *http.Response
	await.Nil(t, "the route answers", func() (err error) { stream, err = new(http.Transport).RoundTrip(q); return err })
	defer stream.Body.Close()
	var hasEnded atomic.Bool
	go func() { io.Copy(io.Discard, stream.Body); hasEnded.Store(true) }()

	s.Run("supnode nodes restart n1")
	if hasEnded.Load() {
		t.Fatalf("the stream with status %d has not outlasted the restart", stream.StatusCode)
	}
	s.Run("supnode maintenance on shop")
	await.True(t, "the stream has ended", hasEnded.Load)
}
