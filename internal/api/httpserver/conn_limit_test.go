package httpserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
)

// Idle connections are evicted for new ones; active connections are not.
func TestIdleConnectionsDoNotBlockClients(t *testing.T) {
	t.Parallel()
	present := newConnLimiter(4)
	entered, release := make(chan struct{}), make(chan struct{})
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer present.serve(r)()
		if r.URL.Path == "/long" {
			entered <- struct{}{}
			<-release
		}
		io.WriteString(w, "served")
	}))
	s.Config.ConnState, s.Config.ConnContext = present.changed, present.with
	s.Start()
	defer s.Close()
	dial := func(path string) net.Conn {
		t.Helper()
		c, err := net.Dial("tcp", s.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		if path != "" {
			fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n", path)
		}
		return c
	}
	long := dial("/long")
	<-entered
	for range 20 {
		dial("")
	}
	for range 20 {
		if b, err := io.ReadAll(dial("/")); err != nil || !strings.HasSuffix(string(b), "served") {
			t.Fatalf("%q %v", b, err)
		}
	}
	close(release)
	if b, err := io.ReadAll(long); err != nil || !strings.HasSuffix(string(b), "served") {
		t.Errorf("an active request was cut off: %q %v", b, err)
	}
	await.True(t, "connections are counted until they end", func() bool {
		present.mu.Lock()
		defer present.mu.Unlock()
		return len(present.conns) <= 4
	})
}

func TestCheckOnceRemembersOnlyASuccessOfTheSameConnection(t *testing.T) {
	limiter, refused := newConnLimiter(2), errors.New("refused")
	requestOn := func(ctx context.Context) *http.Request {
		return httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	}
	first, second, foreign := limiter.with(t.Context(), nil), limiter.with(t.Context(), nil), t.Context()
	for i, step := range []struct {
		conn        context.Context
		check, want error
	}{
		{first, refused, refused}, {first, refused, refused}, {first, nil, nil}, {first, refused, nil},
		{second, refused, refused}, {foreign, nil, nil}, {foreign, refused, refused},
	} {
		if got := CheckOnce(requestOn(step.conn), func() error { return step.check }); got != step.want {
			t.Errorf("step %d: CheckOnce = %v, want %v", i, got, step.want)
		}
	}
}
