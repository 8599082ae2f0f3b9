package admin

import (
	"net/http"
	"strings"

	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// Starting returns the handler to use while a node starts: /healthz succeeds, and all other
// requests fail with 503. waits describes what the node is waiting for (see node.Config.Waits).
func Starting(waits ...string) http.Handler {
	detail := strings.Join(append([]string{"the node is starting"}, waits...), "; ")
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", healthz)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusServiceUnavailable, node.Ready{Checks: []node.Check{{
			Name: "started", Detail: detail,
		}}})
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		refuseStream(w, r, &sup.Problem{Code: sup.CodeNoLeader, Detail: detail})
	})
	return mux
}

func healthz(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, map[string]string{"status": "ok"})
}
