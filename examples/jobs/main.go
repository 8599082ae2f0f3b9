// Command jobs keeps ordinary functions running through releases: six consumers of a partitioned queue, one
// importer that fills the queue, and a nightly report. docs/guides/functions.md explains it.
//
//	go run ./examples/jobs dev      start three nodes; then, in another terminal:
//	go run ./examples/jobs deploy   start or update the functions
//	jobs pod                        run a replica of the StatefulSet in the directory kubernetes
//
// JOBS_DIR is the directory that stands in for a database, by default jobs-data. JOBS_RELEASE selects
// release 1, 2 or 3 of the program, and SUPNODE_ADDR the cluster to deploy to.
package main

import (
	"cmp"
	"context"
	"errors"
	"log"
	"os"
	"strings"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

const deployTimeout = 5 * time.Minute

func main() {
	supnode.Guard() // before anything else
	db := store(cmp.Or(os.Getenv("JOBS_DIR"), "jobs-data"))
	current, ok := releases(db)[cmp.Or(os.Getenv("JOBS_RELEASE"), "1")]
	if !ok {
		log.Fatal("JOBS_RELEASE must be 1, 2 or 3")
	}
	var err error
	switch strings.Join(os.Args[1:], " ") {
	case "pod":
		err = runPod(current)
	case "deploy":
		err = deployRelease(current)
	default:
		supnode.Main(current.behaviors...)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func deployRelease(current release) error {
	addrs := strings.Split(cmp.Or(os.Getenv("SUPNODE_ADDR"), adminAddr), ",")
	c, err := client.New(client.Config{Addrs: addrs, Token: os.Getenv("SUPNODE_TOKEN")})
	if err != nil {
		return err
	}
	defer c.Close()
	return deploy(context.Background(), c, current.options)
}

// deploy runs once for each release, after every node has its binary.
func deploy(ctx context.Context, c *client.Client, options supervisor.Options) error {
	ctx, cancel := context.WithTimeout(ctx, deployTimeout)
	defer cancel()
	app, err := supervisor.Find(ctx, c, options.Name)
	if errors.As(err, new(*supervisor.SupervisorNotFoundError)) {
		app, err = supervisor.Ensure(ctx, c, options)
	}
	if err != nil {
		return err
	}
	if _, err := app.Apply(ctx, options); err != nil {
		return err
	}
	_, err = c.Rebalance(ctx, supervisor.RebalanceOptions{})
	return err
}
