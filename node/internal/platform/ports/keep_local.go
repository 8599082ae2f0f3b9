package ports

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// Most frameworks listen on all addresses by default, and many rented hosts have no firewall. Visitors could then get
// around a route's password or allow at the command's own port.

// keepLocalInterval bounds how long a socket stays open that a running command has reopened.
const keepLocalInterval = time.Second

// replicaPort is the port to which a route leads in one incarnation.
type replicaPort struct {
	key  sup.Key
	inc  sup.Incarnation
	port int
	// starts makes a port that was checked before its command listened count as new once that is ready.
	starts bool
}

// protectedPorts returns the ports of a node's commands that are behind a password or allow.
func (t *table) protectedPorts(node sup.NodeName) map[replicaPort]bool {
	ports := map[replicaPort]bool{}
	for i := range t.Routes {
		r := &t.Routes[i]
		if !r.IsProtected() {
			continue
		}
		for j, b := range slices.Concat(r.Guard.Starting, r.Guard.Backends) {
			if b.Node == node {
				ports[replicaPort{b.Key, b.Inc, b.Port, j < len(r.Guard.Starting)}] = true
			}
		}
	}
	return ports
}

// keepProtectedPortsLocal closes those ports to other hosts until ctx is done.
func (r *Router) keepProtectedPortsLocal(ctx context.Context) {
	const task = "close the port behind a protected route to other hosts"
	var checked map[replicaPort]bool // since the last interval began
	var interval <-chan time.Time
	var failure error
	for {
		t, runner := r.table.load(), r.runner.Load()
		ports := t.protectedPorts(r.peers.Name)
		for p := range ports {
			if !checked[p] && runner != nil {
				failure = cmp.Or(failure, runner.KeepLocal(ctx, p.key, p.inc, p.port))
			}
		}
		health.Report(ctx, task, failure)
		if checked = ports; interval == nil && len(ports) > 0 {
			interval = time.After(time.Until(poll.NextTick(time.Now(), keepLocalInterval)))
		}
		select {
		case <-t.outdated:
		case <-interval:
			checked, interval, failure = nil, nil, nil
		case <-ctx.Done():
			return
		}
	}
}
