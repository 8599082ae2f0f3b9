package admin

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

func TestNodeWithoutTokensRefusesOtherMachinesAndProxies(t *testing.T) {
	t.Parallel()
	node := newTestAPI(t).memory
	remote := func(o Options, path string) int {
		h, err := newHandler(node, o)
		expect.NoError(t, err)
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 8101})
		r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://192.0.2.1:8101"+path, nil), httptest.NewRecorder()
		r.RemoteAddr = "192.0.2.2:40000"
		h.ServeHTTP(w, r)
		return w.Code
	}
	for path, want := range map[string]int{"/v1/supervisors": 403, "/v1/status": 403, "/metrics": 403, "/healthz": 200} {
		if got := remote(Options{}, path); got != want {
			t.Errorf("GET %s from another machine: status %d, want %d", path, got, want)
		}
		if got := remote(Options{Insecure: true}, path); got != 200 {
			t.Errorf("GET %s with Insecure: status %d, want 200", path, got)
		}
	}

	h, err := newHandler(node, Options{})
	expect.NoError(t, err)
	server := httptest.NewServer(h)
	defer server.Close()
	for header, want := range map[string]int{"X-Other": 200, "X-Forwarded-For": 403, "Forwarded": 403, "X-Real-IP": 403} {
		r, err := http.NewRequest(http.MethodGet, server.URL+"/v1/supervisors", nil)
		expect.NoError(t, err)
		r.Header.Set(header, "127.0.0.1")
		response, err := server.Client().Do(r)
		expect.NoError(t, err)
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("a local request with %s: status %d, want %d", header, response.StatusCode, want)
		}
	}

	old, w := httptest.NewRequest(http.MethodGet, "/v1/supervisors", nil), httptest.NewRecorder()
	old.Proto, old.ProtoMinor = "HTTP/1.0", 0
	h.ServeHTTP(w, old)
	if w.Code != 403 {
		t.Errorf("a request as nginx forwards it: status %d, want 403", w.Code)
	}

	node.permit = &sup.Problem{Code: sup.CodeUnauthorized}
	if got := remote(Options{}, "/metrics"); got != 401 {
		t.Errorf("GET /metrics under a leader with tokens: status %d, want its answer 401", got)
	}
}
