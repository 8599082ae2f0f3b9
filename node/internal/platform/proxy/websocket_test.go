package proxy

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/test/await"
)

func TestNodeOfAReplicaClosesItsWebSockets(t *testing.T) {
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		io.Copy(conn, conn)
	}))
	defer replica.Close()
	b := backendOn("back", "web", true)
	b.Port = replica.Listener.Addr().(*net.TCPAddr).Port
	front, back := startPair(t)
	var clients []net.Conn
	for _, n := range []*testNode{back, front} {
		n.Configure(func(c *Config) {
			c.Services.Routes = []fsm.Route{{Host: "shop.test", Path: "/", Nodes: c.Services.Ports[0].Nodes, Backends: []fsm.Backend{b}}}
		})
		socket := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
		t.Cleanup(n.Listen(HTTPListener, socket))
		conn := dial(t, socket.Addr().String())
		io.WriteString(conn, "GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		if res := must(http.ReadResponse(bufio.NewReader(conn), nil)); res.StatusCode != http.StatusSwitchingProtocols || ping(conn) != nil {
			t.Fatalf("the WebSocket does not work: %s", res.Status)
		}
		clients = append(clients, conn)
	}
	back.closeWebSockets()
	for i, conn := range clients {
		conn.SetDeadline(time.Now().Add(await.Timeout))
		if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("client %d got %v", i, err)
		}
	}
	await.True(t, "the connections are released", func() bool { return back.held.Load() == 0 })
}
