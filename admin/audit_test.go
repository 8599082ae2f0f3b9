package admin

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestAuditedRoutes(t *testing.T) {
	t.Parallel()
	a, _, err := newAPI(newTestAPI(t).memory, Options{})
	if err != nil {
		t.Fatal(err)
	}
	exports := []string{"save-snapshot", "export-volume", "export-manifest", "download-bundle", "get-checkpoint"}
	for pattern, to := range a.routes {
		changes := !strings.HasPrefix(pattern, "GET ") && to.role != Viewer
		message := strings.HasSuffix(pattern, "/call") || strings.HasSuffix(pattern, "/cast")
		switch {
		case message && to.audit != auditTokens,
			!message && (changes || slices.Contains(exports, to.action)) && to.audit != auditAlways,
			to.role == Viewer && to.audit != auditNever:
			t.Errorf("%s has the audit policy %d", pattern, to.audit)
		}
	}
}

func TestAuditLineNamesCallerActionAndObject(t *testing.T) {
	t.Parallel()
	const oneOff = `{"id": "run", "command": "/bin/printenv", "args": ["PASSWORD"], "env": {"KEY": "a-secret"}}`
	var log bytes.Buffer
	_, g, err := newAPI(newTestAPI(t).memory, Options{Tokens: []Token{NewToken("alice", Admin, "a-secret")}, Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		request, body string
		socket        bool
		want          []string
	}{
		{"POST /v1/supervisors", pool, true, []string{"by=socket", "action=start-supervisor", "object=pool", "status=201"}},
		{"POST /v1/supervisors", `{"name": "once", "children": [` + oneOff + `]}`, false, []string{"by=alice", "/bin/printenv", "PASSWORD"}},
		{"POST /v1/supervisors/pool/children", oneOff, false, []string{"by=alice", "/bin/printenv", "PASSWORD"}},
		{"GET /v1/snapshot", "", false, []string{"by=alice", "role=admin", "action=save-snapshot"}},
		{"GET /v1/snapshot", "", true, []string{"by=socket", "action=save-snapshot"}},
		{"GET /v1/volumes/shop/data/export", "", false, []string{"by=alice", "action=export-volume", "/shop/data/"}},
		{"DELETE /v1/secrets/db", "", true, []string{"by=socket", "action=delete-secret", "/secrets/db"}},
		{"GET /v1/supervisors", "", false, nil},
	} {
		log.Reset()
		method, path, _ := strings.Cut(c.request, " ")
		r := httptest.NewRequest(method, path, strings.NewReader(c.body))
		if c.socket {
			r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.UnixAddr{}))
		} else {
			r.Header.Set("Authorization", "Bearer a-secret")
		}
		g.ServeHTTP(httptest.NewRecorder(), r)
		got := log.String()
		lacks := func(word string) bool { return !strings.Contains(got, word) }
		if strings.Count(got, "audit") != min(len(c.want), 1) || slices.ContainsFunc(c.want, lacks) || !lacks("a-secret") {
			t.Errorf("%s logged %q, want %q", c.request, got, c.want)
		}
	}
}

func TestSlogGetsTheAuditLog(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	_, g, err := newAPI(newTestAPI(t).memory, Options{Tokens: []Token{NewToken("alice", Admin, "a-secret")}, Slog: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest("GET", "/v1/snapshot", nil)
	r.Header.Set("Authorization", "Bearer a-secret")
	if g.ServeHTTP(httptest.NewRecorder(), r); !strings.Contains(log.String(), "by=alice") {
		t.Errorf("the log is %q, want a line about alice", &log)
	}
}
