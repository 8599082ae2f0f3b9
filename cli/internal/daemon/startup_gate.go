package daemon

import (
	"net/http"
	"strings"
	"time"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/internal/api/httpclient"
)

const (
	// startupWait matches the API's default wait for a leader.
	startupWait = 10 * time.Second
	// statusWait is short because the status request is how users learn why a node is not starting.
	statusWait = time.Second
)

// startupGate holds API requests while the node starts, as they would wait for a leader.
type startupGate struct {
	started chan struct{}
	handler http.Handler // valid once started is closed
}

func (g *startupGate) open(h http.Handler) {
	g.handler = h
	close(g.started)
}

// waiting returns a handler that falls back to admin.Starting when a request times out.
func (g *startupGate) waiting(reasons ...string) http.Handler {
	starting := admin.Starting(reasons...)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		wait, err := time.ParseDuration(r.URL.Query().Get("timeout"))
		switch {
		case !strings.HasPrefix(r.URL.Path, "/v1/"):
			wait = 0
		case err != nil && r.URL.Path == "/v1/status":
			wait = statusWait
		case err != nil:
			wait = startupWait
		}
		select {
		case <-g.started:
			g.handler.ServeHTTP(w, r)
			return
		case <-time.After(min(wait, httpclient.MaxTimeout)):
		case <-r.Context().Done():
		}
		starting.ServeHTTP(w, r)
	})
}
