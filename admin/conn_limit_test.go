package admin

import (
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

// A body sent to a route that takes none is not read.
func TestBodiesAreReadOnlyOnRoutesWithBody(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	for path, want := range map[string]int{"/healthz": 200, "/readyz": 200, "/metrics": 200, "/v1/nope": 404, "/v1/status": 400, "/v1/supervisors": 400} {
		body := &counted{Reader: strings.NewReader(strings.Repeat(" ", MaxBody))}
		r := httptest.NewRequest(http.MethodGet, path, body)
		r.Host = "localhost"
		w := httptest.NewRecorder()
		f.handler.ServeHTTP(w, r)
		if w.Code != want || body.read > maxUnread+1 {
			t.Errorf("%s: %d, and %d bytes were read", path, w.Code, body.read)
		}
	}
}

type counted struct {
	io.Reader
	read int
}

func (c *counted) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.read += n
	return n, err
}

// Memory held by requests is bounded and released.
func TestRequestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	var l memoryBudget
	var all []*reservation
	for {
		s := &reservation{of: &l}
		if p := s.take(bodyWeight * MaxBody); p != nil {
			break
		}
		all = append(all, s)
	}
	if most := maxLoad / (bodyWeight * MaxBody); len(all) != most {
		t.Errorf("%d large bodies were read concurrently, want %d", len(all), most)
	}
	for _, s := range all {
		s.release()
	}
	if held := l.held.Load(); held != 0 {
		t.Errorf("%d bytes leaked", held)
	}
	if p := (&reservation{of: &l}).take(2 * maxLoad); p != nil {
		t.Errorf("a single request was rejected: %v", p)
	}
}

// Validation of a body full of errors stops at the reporting limit.
func TestErrorsStopAtFirstHundred(t *testing.T) {
	f := newTestAPI(t)
	for item, words := range map[string]string{"{}": "a child needs an id", `{"x":1}`: `unknown field \"x\"`, "1": "expected object"} {
		w := f.ask(http.MethodPost, "/v1/supervisors", `{"name": "x", "children": [`+item+strings.Repeat(","+item, 40_000)+`]}`)
		if w.Code != http.StatusBadRequest || strings.Count(w.Body.String(), `"location"`) != 100 || !strings.Contains(w.Body.String(), words) {
			t.Errorf("%s: %d %.300s", item, w.Code, w.Body)
		}
	}
	item := map[string]any{"x": 1.0}
	children := make([]any, 100_000)
	for i := range children {
		children[i] = item
	}
	to := f.handler.(*gate).routes["POST /v1/supervisors"]
	if n := testing.AllocsPerRun(1, func() { to.wrong(map[string]any{"children": children}) }); n > 10_000 {
		t.Errorf("%.0f allocations for a hundred errors", n)
	}
}
