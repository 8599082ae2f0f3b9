//go:build linux

package guardian

import (
	"context"
	"os"
	"time"

	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/guardian/internal/sockdiag"
)

// maxPorts bounds the ports cached per command.
const maxPorts = 64

// portCaches remembers where a command listens. Any goroutine may use it, through the method with.
type portCaches struct {
	lock     chan struct{}      // a mutex whose wait can be cancelled
	byNumber map[int]*portCache // emptied when it would exceed maxPorts
}

func newPortCaches() portCaches { return portCaches{lock: make(chan struct{}, 1)} }

// portCache is what is known about one port of a command. It is guarded by the lock of task.ports.
type portCache struct {
	routes   []route                 // the last one that worked comes first; never modified in place
	resolved time.Time               // when routes was determined
	owned    map[sockdiag.Inode]bool // for each listener of the last scan, whether it is the command's
	scanned  time.Time               // when owned was determined
}

// with calls f with the cache of a port locked.
func (p *portCaches) with(ctx context.Context, port int, f func(*portCache) error) error {
	select {
	case p.lock <- struct{}{}:
		defer func() { <-p.lock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if p.byNumber[port] == nil {
		if p.byNumber == nil || len(p.byNumber) >= maxPorts {
			p.byNumber = map[int]*portCache{}
		}
		p.byNumber[port] = &portCache{}
	}
	return f(p.byNumber[port])
}

// privateNetwork is the network of a private container. Its sockets and failed are guarded by Runner.mu.
type privateNetwork struct {
	cancel context.CancelFunc
	socket inplace.Socket // nil until the network is set up
	failed error          // why the setup failed

	// The sockets of its name server. They are nil until it is set up.
	dnsUDP, dnsTCP *os.File
}

func (n *privateNetwork) close() {
	if n != nil {
		n.cancel()
	}
}
