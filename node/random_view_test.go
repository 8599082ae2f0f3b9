package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// deployRoute adds an app with a route, and checks that every node that keeps its lease knows the route
// two leases later. The app has no replicas, so nothing listens. It returns why the apply failed, or "".
func (c *randomCluster) deployRoute() string {
	name := sup.Name(fmt.Sprint("site", c.sites.Add(1)))
	failure := c.call(func(ctx context.Context, n *Node) error {
		_, err := n.ApplyManifest(ctx, sup.Spec{Name: name, Children: []sup.ChildSpec{{
			ID: "web", Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "/bin/true"}), Count: new(0), Port: 8080,
			Route: &sup.Route{Hosts: []string{string(name) + ".test"}, TLS: "off"},
		}}})
		return err
	})
	if failure != "" || c.stormy.Load() && c.slowSends > 0 { // one connection alone can be slow for longer
		return failure
	}
	c.note("%s is deployed", name)
	lapses := c.leaseHolders()
	stormy, began := c.stormy.Load(), time.Now()
	time.Sleep(2 * c.ttl)
	if !stormy {
		time.Sleep(16 * c.stagger) // two background pauses
	}
	if c.net.BrokeDialsSince(began.Add(-rpc.DefaultHandshakeTimeout)) {
		return "" // a lease needs no new connection, but a call may
	}
	for n, now := range c.leaseHolders() {
		if stormy && n.peers.Stagger.Load() > 0 {
			continue // every new stream restarts its background pause
		}
		if before, held := lapses[n]; held && before == now && !slices.Contains(n.routes.Owners(), name) {
			c.fail("%s has kept its lease, but lacks the route of %s after two leases", n.Name(), name)
		}
	}
	return ""
}

// leaseHolders returns the nodes that hold a lease, and how often each has lost one.
func (c *randomCluster) leaseHolders() map[*Node]uint64 {
	holders := map[*Node]uint64{}
	for _, h := range c.hosts {
		p := h.process.Load()
		if n := p.node.Load(); n != nil && p.alive.Err() == nil && !n.life.IsClosing() {
			if status := n.agent.Status(); status.Live && status.Deadline > n.clock.Now() {
				holders[n] = uint64(status.Lapses)
			}
		}
	}
	return holders
}

// deployWithStalledDisk stalls the disk of a random follower, if there is one, during a deploy.
func (c *randomCluster) deployWithStalledDisk() {
	time.Sleep(rpc.DefaultHandshakeTimeout) // for the handshakes that the faults have left hanging
	followers := slices.DeleteFunc(slices.Clone(c.hosts[:c.servers]), func(h *host) bool {
		n := h.process.Load().node.Load()
		return n == nil || n.isLeader()
	})
	if len(followers) > 1 {
		h := pick(c, followers...)
		c.note("FAULT stall: %s", h.name)
		h.stall.Store(int64(10 * c.ttl))
	}
	c.await(c.deployRoute)
}

// watchSavedStamps checks that no stamp in a data directory ever falls, even across crashes.
func (c *randomCluster) watchSavedStamps(h *host, dir string) {
	var before map[string]view.Head
	for range poll.Tick(c.ctx, c.ttl/4) {
		saved, _ := view.Read(dir) // a lost file has no stamps
		now := saved.Heads()
		for section, head := range before {
			if now[section].Stamp.Before(head.Stamp) && !h.demoted.Load() {
				c.fail("the saved stamp of %s in %s fell from %v to %v", section, dir, head.Stamp, now[section].Stamp)
			}
		}
		before = now
	}
}
