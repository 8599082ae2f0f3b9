package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/supervisor"
)

// A starting supervisor may not have added the set yet.
func TestWaitForSetOfStartingSupervisor(t *testing.T) {
	t.Parallel()
	var lists atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/web"):
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusNotFound)
			io.WriteString(w, `{"code": "supervisor_not_found"}`)
		case strings.HasSuffix(r.URL.Path, "/shop"):
			io.WriteString(w, `{"name": "shop", "status": "starting"}`)
		case lists.Add(1) == 1:
			io.WriteString(w, `{"children": []}`)
		default:
			io.WriteString(w, `{"children": [{"supervisor": "shop", "id": "web.1", "replica_of": "web", "status": "running"}]}`)
		}
	}))
	defer s.Close()
	if status, out, errs := run(t, "wait shop/web --addr "+s.URL, ""); status != 0 || !strings.Contains(errs, "shop is starting") {
		t.Errorf("status %d: %s%s", status, out, errs)
	}
}

func TestWaitForSetIgnoresOnlyLostPerNodeMembers(t *testing.T) {
	for _, perNode := range []bool{true, false} {
		members := []supervisor.ChildInfo{
			{PerNode: perNode, Status: supervisor.StatusRunning}, {PerNode: perNode, Status: supervisor.StatusDisconnected},
		}
		if waiting, err := rollout.MembersNotReady(supervisor.Key{}, members); err != nil || (waiting == "") != perNode {
			t.Errorf("per_node %t: waiting for %q, error %v", perNode, waiting, err)
		}
	}
}
