package admin

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/httpclient"
)

// A body sent to a route that takes none is not read.
func TestBodiesAreReadOnlyOnRoutesWithBody(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	for path, want := range map[string]int{"/healthz": 200, "/readyz": 200, "/metrics": 200, "/v1/nope": 404, "/v1/status": 400, "/v1/supervisors": 400} {
		body := &counted{Reader: strings.NewReader(strings.Repeat(" ", httpclient.MaxBody))}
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
		if p := s.take(bodyWeight * httpclient.MaxBody); p != nil {
			break
		}
		all = append(all, s)
	}
	if most := maxLoad / (bodyWeight * httpclient.MaxBody); len(all) != most {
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
