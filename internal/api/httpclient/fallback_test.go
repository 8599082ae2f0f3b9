package httpclient

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

// refusing returns a client whose node answers with a problem unless a request has the accepted query.
func refusing(t *testing.T, status int, problem, accepted string) *Client {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != accepted {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
		}
		fmt.Fprint(w, problem)
	}))
	t.Cleanup(node.Close)
	c, err := New([]string{node.URL}, "")
	expect.NoError(t, err)
	return c
}

func TestOnlyOutageReadsFallBackToStaleData(t *testing.T) {
	c := refusing(t, http.StatusServiceUnavailable, `{"code": "no_leader", "detail": "no leader"}`, "consistency=stale")
	expect.Error(t, c.Get(t.Context(), new(any), nil, "v1", "supervisors"), "no leader")
	expect.NoError(t, c.Get(WithOutageReads(t.Context()), new(any), nil, "v1", "supervisors"))
}
