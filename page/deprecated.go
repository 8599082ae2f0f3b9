// Package page is an implementation detail that serves the dashboard's files.
//
// Deprecated: Use package admin, whose handler serves the dashboard.
package page

import (
	"net/http"

	"github.com/supnode/supnode/internal/dashboard"
)

const Index = dashboard.Index

func Serve(w http.ResponseWriter, r *http.Request, name string) bool {
	return dashboard.Serve(w, r, name)
}
