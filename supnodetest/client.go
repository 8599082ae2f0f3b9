package supnodetest

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// adminServer serves a node's HTTP API on a loopback address that survives restarts of the node.
type adminServer struct {
	*httptest.Server
	handler atomic.Pointer[http.Handler] // nil while the node is down
}

func (s *adminServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := s.handler.Load()
	if h == nil {
		panic(http.ErrAbortHandler)
	}
	(*h).ServeHTTP(w, r)
}

func (s *adminServer) disconnect() {
	if s != nil {
		s.handler.Store(nil)
		s.CloseClientConnections()
	}
}

// AdminURL returns the address of a node's HTTP API, which listens on loopback. Kill breaks its
// connections; CutOff and Pause do not affect them.
func (c *Cluster) AdminURL(name supervisor.NodeName) string {
	c.t.Helper()
	c.config(name)
	if c.admins[name] == nil {
		s := &adminServer{}
		s.Server = httptest.NewServer(s)
		c.admins[name] = s
		c.t.Cleanup(func() {
			s.disconnect()
			s.Close()
		})
		c.serveAdmin(name)
	}
	return c.admins[name].URL
}

// serveAdmin connects a running node to its admin server, if it has one.
func (c *Cluster) serveAdmin(name supervisor.NodeName) {
	c.t.Helper()
	if s := c.admins[name]; s != nil && c.runs(name) {
		api, err := admin.New(c.Node(name), admin.Options{})
		if err != nil {
			c.t.Fatalf("serve the HTTP API of %s: %v", name, err)
		}
		s.handler.Store(new(http.Handler(api)))
	}
}

// Client returns a client for the named nodes, or for all nodes if none is named. It is closed when
// the test ends.
func (c *Cluster) Client(names ...supervisor.NodeName) *client.Client {
	c.t.Helper()
	if len(names) == 0 {
		names = c.Names()
	}
	cfg := client.Config{RetryFor: Patience}
	for _, name := range names {
		cfg.Addrs = append(cfg.Addrs, c.AdminURL(name))
	}
	cl, err := client.New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(cl.Close)
	return cl
}
