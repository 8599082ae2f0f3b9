// Command man writes the man pages of all commands into a folder.
package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra/doc"
	"github.com/supnode/supnode/cli"
)

func main() {
	if err := write(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "man:", err)
		os.Exit(1)
	}
}

func write(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return doc.GenManTree(cli.Program{}.Command(cli.IO{}), &doc.GenManHeader{
		Title: "SUPNODE", Section: "1", Source: "supnode", Manual: "supnode",
	}, dir)
}
