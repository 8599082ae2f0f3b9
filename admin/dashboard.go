package admin

import (
	"fmt"
	"net/http"

	"github.com/supnode/supnode/admin/internal/dashboard"
	sup "github.com/supnode/supnode/supervisor"
)

// The dashboard's files are static and need no token. Its API requests are authorized as usual.
const (
	dashboardPage  = "GET /{$}"
	dashboardFiles = "GET /ui/{file}"
)

func serveDashboard(mux *http.ServeMux) {
	mux.HandleFunc(dashboardPage, func(w http.ResponseWriter, r *http.Request) { dashboard.Serve(w, r, dashboard.Index) })
	mux.HandleFunc(dashboardFiles, func(w http.ResponseWriter, r *http.Request) {
		if !dashboard.Serve(w, r, r.PathValue("file")) {
			writeProblem(w, &sup.Problem{Code: codeNotFound, Detail: fmt.Sprintf("the dashboard has no file %q", r.PathValue("file"))})
		}
	})
}
