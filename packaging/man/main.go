// Command man writes the generated documentation of a package. Its first argument is the directory of
// the man pages, and its second a copy of docs, to which it adds the generated pages.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra/doc"
	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/packaging/generated"
)

func main() {
	if err := write(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "man:", err)
		os.Exit(1)
	}
}

func write(manDir, docsDir string) error {
	pages, err := generated.Pages()
	if err != nil {
		return err
	}
	for _, page := range pages {
		if err := os.WriteFile(filepath.Join(docsDir, page.Path), []byte(page.Text), 0o644); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(manDir, 0o755); err != nil {
		return err
	}
	return doc.GenManTree(cli.Program{}.Command(cli.IO{}), &doc.GenManHeader{
		Title: "SUPNODE", Section: "1", Source: "supnode", Manual: "supnode",
	}, manDir)
}
