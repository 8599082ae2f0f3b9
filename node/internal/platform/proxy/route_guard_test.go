package proxy

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/platform/httpproxy"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// site is a route whose replica runs on back, and whose tables the test changes node by node.
type site struct {
	t           *testing.T
	front, back *testNode
	addrs       map[*testNode]string
	backend     fsm.Backend
	served      atomic.Int64
}

var (
	admitsTests  = fsm.Guard{Allow: sup.AllowList{"127.0.0.1"}}
	admitsMore   = fsm.Guard{Allow: sup.AllowList{"127.0.0.1", "192.0.2.1"}}
	admitsOthers = fsm.Guard{Allow: sup.AllowList{"192.0.2.1"}}
)

func startSite(t *testing.T, guard *fsm.Guard) *site {
	s := &site{t: t, addrs: map[*testNode]string{}, backend: backendOn("back", "web", true)}
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.served.Add(1); r.Header.Get("Upgrade") != "" {
			conn, _, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
			io.Copy(conn, conn)
		}
	}))
	t.Cleanup(replica.Close)
	s.backend.Port = replica.Listener.Addr().(*net.TCPAddr).Port
	s.front, s.back = startPair(t)
	for _, n := range []*testNode{s.front, s.back} {
		s.tell(n, s.table(guard, true))
		socket := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
		t.Cleanup(n.Listen(HTTPListener, socket))
		s.addrs[n] = socket.Addr().String()
	}
	return s
}

func (s *site) table(guard *fsm.Guard, frontIsLive bool) fsm.Services {
	r := fsm.Route{Host: "shop.test", Path: "/", Nodes: []sup.NodeName{"back", "front"}, Backends: []fsm.Backend{s.backend}}
	if guard != nil {
		r.Guard = new(*guard)
		r.Guard.Backends, r.Backends = r.Backends, nil
	}
	return fsm.Services{Routes: []fsm.Route{r}, Nodes: []fsm.ServiceNode{{Name: "back", Live: true}, {Name: "front", Live: frontIsLive}}}
}

// tell returns when a node's proxy acts on a table.
func (s *site) tell(n *testNode, services fsm.Services) {
	var sent *Config
	n.Configure(func(c *Config) { c.Services, sent = services, c })
	await.True(s.t, "the proxy has the table", func() bool { return n.instance() != nil && n.Enforced() == sent })
}

// get returns the status of a request, or 0 if there is none in time.
func (s *site) get(n *testNode, patience time.Duration) int {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	q := must(http.NewRequestWithContext(ctx, "GET", "http://"+s.addrs[n], nil))
	q.Host, q.Close = "shop.test", true
	res, err := http.DefaultTransport.RoundTrip(q)
	if err != nil {
		return 0
	}
	res.Body.Close()
	return res.StatusCode
}

func (s *site) openWebSocket(n *testNode) net.Conn {
	conn := dial(s.t, s.addrs[n])
	io.WriteString(conn, "GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	if res := must(http.ReadResponse(bufio.NewReader(conn), nil)); res.StatusCode != http.StatusSwitchingProtocols || ping(conn) != nil {
		s.t.Fatalf("the WebSocket does not work: %s", res.Status)
	}
	return conn
}

func (s *site) awaitEnd(conn net.Conn) {
	await.True(s.t, "the WebSocket has ended", func() bool { return ping(conn) != nil })
}

// expectUnserved sends a request that a node would retry for ten seconds, and that must not reach the replica.
func (s *site) expectUnserved(n *testNode) {
	s.t.Helper()
	before := s.served.Load()
	if status := s.get(n, 300*time.Millisecond); status == http.StatusOK || s.served.Load() != before {
		s.t.Errorf("a request got status %d and reached the replica %d times, want it held back", status, s.served.Load()-before)
	}
}

func TestNodeThatHasMissedTheProtectionIsStoppedAtTheSecondHop(t *testing.T) {
	t.Parallel()
	s := startSite(t, nil)
	webSocket := s.openWebSocket(s.front)
	if status := s.get(s.front, await.Timeout); status != http.StatusOK { // it leaves a connection in the pool
		t.Fatalf("the open route answers %d", status)
	}
	s.tell(s.back, s.table(&admitsOthers, true))
	s.awaitEnd(webSocket)
	await.True(t, "the pooled connection is closed", func() bool { return s.back.held.Load() == 0 })
	s.expectUnserved(s.front)

	// A request that waits meanwhile is checked again, instead of going out under the new rules.
	before, waiting := s.served.Load(), make(chan int)
	go func() { waiting <- s.get(s.front, await.Timeout) }()
	s.expectUnserved(s.front)
	s.tell(s.front, s.table(&admitsOthers, true))
	if status := <-waiting; status != http.StatusForbidden || s.served.Load() != before {
		t.Errorf("the waiting request got status %d, want 403", status)
	}
}

func TestNodeThatIsCutOffCannotServeByOutdatedRules(t *testing.T) {
	t.Parallel()
	s := startSite(t, &admitsTests)
	webSocket := s.openWebSocket(s.front)
	s.tell(s.back, s.table(&admitsOthers, true))
	s.expectUnserved(s.front)
	s.tell(s.back, s.table(&admitsOthers, false))
	s.awaitEnd(webSocket)
}

func TestProgramThatDropsTheGuardHasNoReplica(t *testing.T) {
	t.Parallel()
	s := startSite(t, &admitsTests)
	s.tell(s.back, format.For(s.table(&admitsTests, true), 12).(fsm.Services))
	s.expectUnserved(s.back)
}

func TestChangedRulesEndOnlyTheStreamsThatTheyRefuse(t *testing.T) {
	t.Parallel()
	for name, refusing := range map[string]fsm.Guard{
		"allow": admitsOthers, "password": {Password: "users"}, "maintenance": {Maintenance: &fsm.Maintenance{}},
	} {
		t.Run(name, func(t *testing.T) {
			s := startSite(t, &admitsTests)
			webSockets := []net.Conn{s.openWebSocket(s.front), s.openWebSocket(s.back)}
			s.tell(s.back, s.table(&admitsMore, true))
			s.tell(s.front, s.table(&admitsMore, true))
			for _, conn := range webSockets {
				expectOpen(t, conn)
			}
			s.tell(s.back, s.table(&refusing, true))
			s.tell(s.front, s.table(&refusing, true))
			for _, conn := range webSockets {
				s.awaitEnd(conn)
			}
		})
	}
}

func TestPreviousPasswordsAreNotUsedForANewVersion(t *testing.T) {
	c := &Config{Services: fsm.Services{Secrets: map[string]int64{"users": 1}}}
	c.Routes.Passwords = map[string]Passwords{"users": {1, must(httpproxy.NewPasswords("cluster", "users", 1, []byte("a:b")))}}
	route := &fsm.Route{Guard: &fsm.Guard{Password: "users"}}
	before := newGuard(c, route)
	c.Services.Secrets["users"] = 2
	after := newGuard(c, route)
	if before.Passwords == nil || after.Passwords != nil || !after.NeedsPassword || after.Rules == before.Rules {
		t.Errorf("a rotation changes the guard from %+v to %+v, want other rules and no passwords", before, after)
	}
}

func TestCollectorAllowsAFixedAmountOfGarbage(t *testing.T) {
	for live, want := range map[uint64]int{0: maxGCPercent, spareHeap/2 - 1: 200, 100 * spareHeap: minGCPercent} {
		if got := gcPercent(live); got != want {
			t.Errorf("gcPercent(%d) = %d, want %d", live, got, want)
		}
	}
}

func TestWaitForAReplicaEndsAtItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := &server{node: &dialer{attached: t.Context()}}, time.Now()
		s.table.Store(&table{})
		err := s.tryReplicas(t.Context(), began.Add(time.Second), func(*table) *pool { return nil }, "", nil)
		if waited := time.Since(began); err != errNoReplica || waited != time.Second {
			t.Errorf("tryReplicas returned %v after %s, want %v after 1s", err, waited, errNoReplica)
		}
	})
}

func TestRetiredProxyEndsTheStreamsOfARouteWithNewRules(t *testing.T) {
	t.Parallel()
	s := startSite(t, &admitsTests)
	webSocket := s.openWebSocket(s.back)
	s.back.Pause(t.Context())()
	s.tell(s.back, s.table(&admitsTests, true))
	if s.get(s.back, await.Timeout) != http.StatusOK || ping(webSocket) != nil {
		t.Fatal("a restart in place has ended the WebSocket, although the rules are the same")
	}
	s.tell(s.back, s.table(&admitsOthers, true))
	s.awaitEnd(webSocket)
}
