package admin

import (
	"fmt"
	"net/http"

	"github.com/supnode/supnode/page"
	sup "github.com/supnode/supnode/supervisor"
)

// The dashboard's files are static and need no token. Its API requests are authorized as usual.
const (
	dashboardPage  = "GET /{$}"
	dashboardFiles = "GET /ui/{file}"
)

func dashboard(mux *http.ServeMux) {
	mux.HandleFunc(dashboardPage, func(w http.ResponseWriter, r *http.Request) { page.Serve(w, r, page.Index) })
	mux.HandleFunc(dashboardFiles, func(w http.ResponseWriter, r *http.Request) {
		if !page.Serve(w, r, r.PathValue("file")) {
			writeProblem(w, &sup.Problem{Code: codeNotFound, Detail: fmt.Sprintf("the dashboard has no file %q", r.PathValue("file"))})
		}
	})
}
