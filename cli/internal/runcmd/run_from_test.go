package runcmd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/supnode/supnode/cli/internal/session"
)

func TestJobOfARemovedSupervisorCountsAsRemoved(t *testing.T) {
	// Another command removes the supervisor just after it was read.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			fmt.Fprint(w, `{"name": "shop", "status": "stopped"}`)
			return
		}
		http.Error(w, `{"status": 404, "code": "supervisor_not_found"}`, http.StatusNotFound)
	}))
	defer server.Close()
	c := &command{Session: session.Local(session.IO{}, []string{server.URL})}
	for _, sibling := range []bool{false, true} {
		if err := c.removeJob(t.Context(), job{session.ChildKey("shop", "run"), sibling}); err != nil {
			t.Errorf("sibling is %t: %v", sibling, err)
		}
	}
}
