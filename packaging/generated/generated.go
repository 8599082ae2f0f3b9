// Package generated writes the pages of the manual that the repository does not have.
package generated

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/test/docs/reference"
)

// Page is a file below docs.
type Page struct{ Path, Title, Text string }

// Pages returns the references of the commands and of the HTTP API.
func Pages() ([]Page, error) {
	document, err := openAPI()
	if err != nil {
		return nil, err
	}
	api, err := reference.HTTP(document)
	if err != nil {
		return nil, err
	}
	return []Page{
		{"reference/commands.md", "Commands and flags", reference.Commands(cli.Program{Name: "supnode"}.Command(cli.IO{}))},
		{"reference/http.md", "HTTP API reference", api},
	}, nil
}

// openAPI asks a temporary node for the description of its API.
func openAPI() ([]byte, error) {
	dir, err := os.MkdirTemp("", "reference")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	n, err := node.StartLocal(context.Background(), dir)
	if err != nil {
		return nil, err
	}
	defer n.Close()
	api, err := admin.New(n, admin.Options{Insecure: true})
	if err != nil {
		return nil, err
	}
	answer := httptest.NewRecorder()
	api.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/openapi.json", nil))
	return answer.Body.Bytes(), nil
}
