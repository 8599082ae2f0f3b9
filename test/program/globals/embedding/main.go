// Embedding prints the process-wide state of a program that runs a node and its API in the directory of its argument.
package main

import (
	"context"
	"log"
	"os"

	_ "github.com/supnode/supnode"
	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/test/program/globals"
)

func main() {
	n, err := node.StartLocal(context.Background(), os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	defer n.Close()
	if _, err := admin.New(n, admin.Options{}); err != nil {
		log.Fatal(err)
	}
	globals.Print()
}
