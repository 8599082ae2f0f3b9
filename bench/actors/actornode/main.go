// Command actornode is a node of package actors. The benchmark builds it for both versions that it compares.
package main

import (
	"log"

	"github.com/supnode/supnode/bench/actors"
)

func main() {
	if !actors.IsNode() {
		log.Fatal("actornode is started by `go run ./bench`")
	}
	if err := actors.Main(); err != nil {
		log.Fatal(err)
	}
}
