// Package here is an implementation detail that runs three nodes in one process, so that an example
// needs only one command. A real program runs one node per process, usually with supnode.Main.
package here

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

// Start starts nodes n1, n2 and n3 with the given behaviors and waits until they are ready. stop
// closes them and deletes their data.
func Start(ctx context.Context, behaviors ...actor.Behavior) (nodes []*node.Node, stop func() error, err error) {
	dir, err := os.MkdirTemp("", "supnode-example-")
	if err != nil {
		return nil, nil, err
	}
	registry := actor.NewRegistry()
	registry.Register(behaviors...)
	var servers []node.Server
	var ports []net.Listener
	for i := range 3 {
		port, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, nil, err
		}
		ports = append(ports, port)
		servers = append(servers, node.Server{Name: supervisor.NodeName(fmt.Sprintf("n%d", i+1)), Addr: port.Addr().String()})
	}
	nodes, errs := make([]*node.Node, len(servers)), make([]error, len(servers))
	var starts sync.WaitGroup
	for i, s := range servers {
		starts.Go(func() { // a new cluster waits for all its servers
			nodes[i], errs[i] = node.Start(ctx, node.Config{
				Name: s.Name, DataDir: filepath.Join(dir, string(s.Name)), Servers: servers, Behaviors: registry,
				RPC:      node.RPCConfig{Listen: s.Addr, Listener: ports[i]},
				LeaseTTL: 10 * time.Second, // the nodes share Go's scheduler with the example's work
			})
		})
	}
	starts.Wait()
	stop = func() error {
		var errs []error
		for _, n := range nodes {
			if n != nil {
				errs = append(errs, n.Close())
			}
		}
		return errors.Join(append(errs, os.RemoveAll(dir))...)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	for _, n := range nodes {
		if err := n.WaitReady(ctx, len(nodes)); err != nil {
			return nil, nil, errors.Join(err, stop())
		}
	}
	return nodes, stop, nil
}
