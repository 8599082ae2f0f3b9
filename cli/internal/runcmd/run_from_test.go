package runcmd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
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

func TestOneOffCommandLosesNoUnknownSetting(t *testing.T) {
	inner := supervisor.Spec{Children: []supervisor.ChildSpec{{ID: "db"}, {ID: "web", Behavior: supervisor.ExecBehavior}}}
	manifest := supervisor.Spec{Children: []supervisor.ChildSpec{{ID: "tier", Supervisor: &inner}}}
	for location, refused := range map[string]bool{
		"selector": true, "children[1].selector": true, "children[1].later": true,
		"later": false, "children[0].later": false, "children[1].route.later": false,
	} {
		_, _, err := declaredChild(&manifest, []string{"children[0].supervisor." + location}, "shop/tier/web")
		if (err != nil) != refused {
			t.Errorf("%s: got %v", location, err)
		}
	}
}
