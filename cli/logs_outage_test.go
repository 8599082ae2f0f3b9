package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestLogsAreFoundIfNoServerKnowsTheChildren(t *testing.T) {
	t.Parallel()
	var leaderReads atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.String() == "/v1/supervisors/shop/logs":
			io.WriteString(w, `{"commands": ["shop/agent@n1", "shop/db", "shop/jobs/mail", "shop/web.1", "shop/web.2", "shop/web.admin"]}`)
		case strings.HasSuffix(r.URL.Path, "/logs"):
			w.Header().Set("Content-Type", "application/x-ndjson")
			io.WriteString(w, `{"data": "aGkK"}`+"\n")
		default:
			if !r.URL.Query().Has("consistency") {
				leaderReads.Add(1)
			}
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusServiceUnavailable)
			io.WriteString(w, `{"code": "no_leader", "detail": "no leader"}`)
		}
	}))
	defer s.Close()
	for target, want := range map[string]string{
		"shop":       "agent@n1 | hi\ndb | hi\njobs/mail | hi\nweb.1 | hi\nweb.2 | hi\nweb.admin | hi\n",
		"shop/web":   "web.1 | hi\nweb.2 | hi\n",
		"shop/jobs":  "jobs/mail | hi\n",
		"shop/agent": "agent@n1 | hi\n",
		"shop/db":    "hi\n",
	} {
		var out bytes.Buffer
		status := new(Program).Run(t.Context(), []string{"logs", target, "--addr", s.URL}, IO{Out: &out, Err: &out})
		if waits := leaderReads.Swap(0); status != 0 || out.String() != want || waits > 1 {
			t.Errorf("%s: status %d after %d waits for a leader:\n%s", target, status, waits, &out)
		}
	}
}
