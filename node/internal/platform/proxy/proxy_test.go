package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// testNode is a manager with a real node port. Its commands echo.
type testNode struct {
	*Manager
	port  *rpc.Port
	peer  *testNode
	held  atomic.Int64 // connections to commands that have not been released
	ports []string     // published addresses

	webSockets      context.Context
	closeWebSockets context.CancelFunc
}

func (n *testNode) WebSocketContext(Target) context.Context { return n.webSockets }

func (n *testNode) DialChild(ctx context.Context, t Target) (*net.TCPConn, func(), error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", "127.0.0.1:"+strconv.Itoa(t.Port))
	if err != nil {
		return nil, nil, &sup.Problem{Code: sup.CodeNotListening, Detail: err.Error()}
	}
	n.held.Add(1)
	return conn.(*net.TCPConn), func() { n.held.Add(-1) }, nil
}

func (n *testNode) DialNode(ctx context.Context, to sup.NodeName) (net.Conn, error) {
	return n.port.DialTunnel(ctx, n.peer.port.Advertise(), to, "")
}

func (*testNode) RouteOf(context.Context, Target, *net.TCPConn) *guardian.Route { return nil }

func (*testNode) Latency() time.Duration { return 0 }

func (n *testNode) instance() *instance {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.current
}

func (n *testNode) countRetired() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.retired)
}

// startPair starts two nodes with TLS. Both listen on two ports, whose commands run on back. configure
// may change the node ports.
func startPair(t *testing.T, configure ...func(*rpc.Config)) (front, back *testNode) {
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	echo := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { echo.Close() })
	tasks.Go(func() {
		for conn, err := echo.Accept(); err == nil; conn, err = echo.Accept() {
			tasks.Go(func() {
				defer conn.Close()
				io.Copy(conn, conn)
			})
		}
	})
	var services fsm.Services
	for _, listen := range []sup.ListenAddr{"a", "b"} {
		b := backendOn("back", "echo", true)
		b.Port = echo.Addr().(*net.TCPAddr).Port
		services.Ports = append(services.Ports, fsm.Service{Listen: listen, Nodes: []sup.NodeName{"back", "front"}, Backends: []fsm.Backend{b}})
	}
	ca := must(rpc.NewCA(t.TempDir(), 0))
	start := func(name sup.NodeName) *testNode {
		cfg := rpc.Config{Node: name, Listen: "127.0.0.1:0", TLS: new(must(ca.IssueNode(t.TempDir(), name, nil, 0))), HandshakeTimeout: await.Timeout}
		for _, f := range configure {
			f(&cfg)
		}
		n := &testNode{Manager: NewManager(name, true, hclog.NewNullLogger()), port: must(rpc.Open(cfg))}
		n.webSockets, n.closeWebSockets = context.WithCancel(t.Context())
		t.Cleanup(func() { n.port.Close() })
		n.port.OnTunnel(func(from sup.NodeName, _ string, c net.Conn) { n.ServeCarrier(t.Context(), from, c) })
		n.Configure(func(c *Config) { c.Services = services })
		for _, s := range services.Ports {
			socket := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
			n.ports = append(n.ports, socket.Addr().String())
			t.Cleanup(n.Listen(PortListener(s.Listen), socket))
		}
		return n
	}
	front, back = start("front"), start("back")
	front.peer, back.peer = back, front
	tasks.Go(func() { front.Run(t.Context(), front) })
	tasks.Go(func() { back.Run(t.Context(), back) })
	return front, back
}

func dial(t *testing.T, addr string) net.Conn {
	conn := must(net.Dial("tcp", addr))
	t.Cleanup(func() { conn.Close() })
	return conn
}

func ping(conn net.Conn) error {
	conn.SetDeadline(time.Now().Add(await.Timeout))
	if _, err := conn.Write([]byte("ping")); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, 4))
	return err
}

// open returns a connection that has reached its command.
func open(t *testing.T, addr string) net.Conn {
	t.Helper()
	conn := dial(t, addr)
	expectOpen(t, conn)
	return conn
}

func expectOpen(t *testing.T, conn net.Conn) {
	t.Helper()
	if err := ping(conn); err != nil {
		t.Fatal(err)
	}
}

func expectCut(t *testing.T, conn net.Conn) {
	t.Helper()
	conn.SetDeadline(time.Now().Add(await.Timeout))
	if _, err := conn.Read(make([]byte, 1)); err == nil || err == io.EOF || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("got %v, want a reset", err)
	}
}

func TestRetiredProxiesKeepTheirConnections(t *testing.T) {
	t.Parallel()
	front, back := startPair(t)
	var conns []net.Conn
	for _, n := range []*testNode{back, front} {
		conns = append(conns, open(t, front.ports[0]), open(t, back.ports[0]))
		resume := n.Pause(t.Context())
		waiting := []net.Conn{dial(t, front.ports[0]), dial(t, back.ports[0])}
		for _, conn := range conns {
			expectOpen(t, conn)
		}
		resume()
		conns = append(conns, waiting...)
		for _, conn := range conns {
			expectOpen(t, conn)
		}
		if n.countRetired() != 1 {
			t.Errorf("there are %d retired proxies", n.countRetired())
		}
	}
	for _, conn := range conns {
		conn.Close()
	}
	await.True(t, "the retired proxies exit", func() bool { return front.countRetired()+back.countRetired() == 0 })
	await.True(t, "the commands have no connections", func() bool { return back.held.Load() == 0 })
}

func TestRetiringProxiesDeliverAllData(t *testing.T) {
	t.Parallel()
	front, back := startPair(t)
	conn := open(t, front.ports[0])
	front.Pause(t.Context())
	back.Pause(t.Context())
	const size = 8 << 20
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		conn.Write(make([]byte, size))
		conn.(*net.TCPConn).CloseWrite()
	})
	if n, err := io.Copy(io.Discard, conn); n != size || err != nil {
		t.Errorf("got %d of %d bytes, error %v", n, size, err)
	}
}

func TestOldestRetiredProxyIsEnded(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	_, back := startPair(t)
	var conns []net.Conn
	for range maxRetired {
		conns = append(conns, open(t, back.ports[0]))
		back.Pause(t.Context())()
	}
	open(t, back.ports[0]).Close()
	back.Pause(t.Context())()
	expectOpen(t, conns[0]) // an idle proxy displaces none

	conns = append(conns, open(t, back.ports[0]))
	back.Pause(t.Context())()
	expectCut(t, conns[0])
	for _, conn := range conns[1:] {
		expectOpen(t, conn)
	}
}

func TestRevocationCutsCarriers(t *testing.T) {
	t.Parallel()
	front, back := startPair(t)
	known := map[sup.NodeName]time.Time{"former": time.Now()}
	back.SetRevoked(known)
	retired := open(t, front.ports[0])
	back.Pause(t.Context())()
	back.SetRevoked(known)
	expectOpen(t, retired)
	current, local := open(t, front.ports[0]), open(t, back.ports[0])

	revoked := map[sup.NodeName]time.Time{"front": time.Now()}
	back.SetRevoked(revoked)
	back.port.SetRevoked(revoked)
	expectCut(t, retired)
	expectCut(t, current)
	expectOpen(t, local)
}

// The other node may be compromised, so the dialer cannot rely on it to close the carrier.
func TestRevocationCutsDialedCarriers(t *testing.T) {
	t.Parallel()
	front, back := startPair(t)
	remote := open(t, front.ports[0])
	front.port.SetRevoked(map[sup.NodeName]time.Time{"back": time.Now()})
	expectCut(t, remote)
	open(t, back.ports[0])
}

func TestRemovedCAEndsRetiredProxies(t *testing.T) {
	t.Parallel()
	front, back := startPair(t)
	back.SetTrusted([]string{"old"})
	retired := open(t, front.ports[0])
	back.Pause(t.Context())()
	back.SetTrusted([]string{"old", "new"})
	expectOpen(t, retired)
	back.SetTrusted([]string{"new"})
	expectCut(t, retired)
}

// A wrapped socket cannot be detached, like that of a relay.
func TestNodeCopiesCarrierThatItCannotDetach(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	front, back := startPair(t, func(c *rpc.Config) {
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			return struct{ net.Conn }{conn}, err
		}
	})
	conn := open(t, front.ports[0])
	if a, b := front.instance().copied.Load(), back.instance().copied.Load(); a != 1 || b != 1 {
		t.Errorf("the nodes copy %d and %d carriers", a, b)
	}
	back.Pause(t.Context())()
	expectCut(t, conn)
	open(t, front.ports[0])
}

func TestCarrierNeedsTheSecretOfItsHandshake(t *testing.T) {
	for _, other := range []string{"a", "b"} {
		near, far, err := socketPair()
		if err != nil {
			t.Fatal(err)
		}
		peer := must(unixConn(far))
		var server sync.WaitGroup
		var serverErr error
		server.Go(func() { _, serverErr = secure(t.Context(), peer, []byte(strings.Repeat("a", 32)), tls.Server) })
		_, err = secure(t.Context(), near, []byte(strings.Repeat(other, 32)), func(c net.Conn, config *tls.Config) *tls.Conn {
			config.VerifyConnection = nil // so that the server's check decides
			return tls.Client(c, config)
		})
		server.Wait()
		if err != nil || (serverErr == nil) != (other == "a") {
			t.Errorf("with the secret %s, the client got %v and the server %v", other, err, serverErr)
		}
		near.Close()
		peer.Close()
	}
}

func TestFloodedPortLeavesOtherPortsTheirReserve(t *testing.T) {
	t.Parallel()
	front, back := startPair(t)
	const files, shared, reserve = 40, 20, 4 // a connection from another node counts half
	back.Configure(func(c *Config) { c.Files = files })
	for range shared + reserve {
		open(t, front.ports[0])
	}
	flood := dial(t, front.ports[0])
	var first net.Conn
	for range reserve / 2 {
		first = open(t, front.ports[1])
		open(t, back.ports[1])
	}
	waiting := dial(t, back.ports[1])
	first.Close()
	expectOpen(t, waiting)
	flood.Write([]byte("ping"))
	flood.SetDeadline(time.Now().Add(2 * MaxRetry))
	if _, err := flood.Read(make([]byte, 1)); err == nil {
		t.Error("the flooded port exceeded its limit")
	}
}

func TestFailedProxyIsReplacedAndReleasesItsConnections(t *testing.T) {
	t.Parallel()
	_, back := startPair(t)
	conn := open(t, back.ports[0])
	failed := back.instance()
	failed.stop()
	<-failed.exited
	expectCut(t, conn)
	await.True(t, "the command has no connections", func() bool { return back.held.Load() == 0 })
	open(t, back.ports[0])
	if _, failed := back.Problems(time.Now()); failed == "" {
		t.Error("the failure is not a problem")
	}
	if down, failed := back.Problems(time.Now().Add(2 * failureMemory)); down+failed != "" {
		t.Errorf("an old failure is still a problem: %s%s", down, failed)
	}
}

func TestProxyThatCannotStartIsDown(t *testing.T) {
	t.Parallel()
	m := NewManager("n1", true, hclog.NewNullLogger())
	m.launch = func(*os.File) (process, error) { return process{}, os.ErrPermission }
	t.Cleanup(m.Listen(PortListener("a"), must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { m.Run(t.Context(), &testNode{}) })
	await.True(t, "the proxy is reported as down, with the cause", func() bool {
		down, _ := m.Problems(time.Now())
		return strings.Contains(down, "permission denied")
	})
}

func TestDrainWaitsForOpenConnections(t *testing.T) {
	t.Parallel()
	front, back := startPair(t)
	conn := open(t, front.ports[0])
	var draining atomic.Bool
	draining.Store(true)
	go func() {
		back.Drain(t.Context())
		draining.Store(false)
	}()
	for range 2000 {
		expectOpen(t, conn)
	}
	if !draining.Load() {
		t.Error("the drain ended although a connection was in use")
	}
	conn.Close()
	await.True(t, "the drain ends", func() bool { return !draining.Load() })
}
