package httpclient

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func serve(t *testing.T, handle http.HandlerFunc) string {
	s := httptest.NewServer(handle)
	t.Cleanup(s.Close)
	return s.URL
}

func frozen(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// hedgingClient hedges at once, and never declares a node dead.
func hedgingClient(t *testing.T, addrs ...string) *Client {
	c, err := New(addrs, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	c.hedgeDelay, c.healthInterval = time.Millisecond, time.Hour
	return c
}

func TestReadPassesFrozenNodes(t *testing.T) {
	t.Parallel()
	good := serve(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "good") })
	c := hedgingClient(t, serve(t, frozen), good, serve(t, frozen))
	c.preferred.Store(2)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	ans, err := c.Do(ctx, Request{Method: http.MethodGet})
	if next := c.addrs[c.preferred.Load()]; err != nil || string(ans.Body) != "good" || next != good {
		t.Errorf("%q, %v; the next request goes to %s, want %s", ans.Body, err, next, good)
	}
}

func TestSlowReadSurvivesFailedHedge(t *testing.T) {
	t.Parallel()
	refused := make(chan struct{})
	slow := serve(t, func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-refused:
			io.WriteString(w, "slow")
		case <-r.Context().Done():
		}
	})
	older := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		defer close(refused)
		http.Error(w, `{"code": "not_found"}`, http.StatusNotFound)
	})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if ans, err := hedgingClient(t, slow, older).Do(ctx, Request{Method: http.MethodGet}); err != nil || string(ans.Body) != "slow" {
		t.Errorf("%q, %v", ans.Body, err)
	}
}

func TestWriteIsNotHedged(t *testing.T) {
	t.Parallel()
	other := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the write was sent twice") })
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := hedgingClient(t, serve(t, frozen), other).Do(ctx, Request{Method: http.MethodPost, Unkeyed: true}); err == nil {
		t.Error("a frozen node answered")
	}
}
