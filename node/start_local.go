package node

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/selfconn"
)

// localName is the name of a node from StartLocal. Unlike the host's name, it survives a move of the directory.
const localName = "n1"

// StartLocal starts a cluster of one node that keeps its state in dir, and returns when it is ready. The
// supervisors of an earlier run start again with their saved state. The node opens no port, and runs only
// the given behaviors. Like [actor.Registry.Register], StartLocal panics if two of them have the same name.
//
// To add servers later, pass the same directory and the name "n1" to [Start]; see docs/guides/go-api.md.
func StartLocal(ctx context.Context, dir string, behaviors ...actor.Behavior) (*Node, error) {
	registry := actor.NewRegistry()
	registry.Register(behaviors...)
	self := selfconn.Listen(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7101}) // only this process can dial it
	addr := self.Addr().String()
	n, err := Start(ctx, Config{
		Name: localName, DataDir: dir, Servers: []Server{{Name: localName, Addr: addr}},
		RPC: RPCConfig{Listen: addr, Listener: self, Dial: self.Dial}, Behaviors: registry,
	})
	if err != nil {
		return nil, err
	}
	s := n.server()
	if s == nil || len(s.election.OtherVoters()) > 0 { // it would wait for a leader forever
		err = fmt.Errorf("cannot start a local node: %s belongs to a cluster with other servers; use node.Start", dir)
	} else {
		s.leadIfAlone()
		err = n.WaitReady(ctx, 1)
	}
	if err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}
