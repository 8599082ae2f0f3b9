package findings

import (
	"fmt"
	"iter"
	"net"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// lagGrace is how long a server may lag or be silent, as during a restart in place, before that is a problem.
const lagGrace = 10 * time.Second

func downNodes(state *fsm.State) (found []service.Problem) {
	for n := range state.Nodes() {
		if n.Status == fsm.MemberDown {
			found = append(found, service.Problem{Node: n.Name,
				Detail: "it is down; start it again or, if it is gone for good, run " + service.LostNodeCommands(state, n.Name)})
		}
	}
	return found
}

// unavailableServers omits the servers that downNodes finds.
func unavailableServers(servers []sup.ServerInfo, node func(sup.NodeName) *fsm.Node, now time.Time) (found []service.Problem) {
	for _, s := range servers {
		add := func(detail string) { found = append(found, service.Problem{Node: s.Name, Detail: detail}) }
		lasting := !s.Since.IsZero() && now.Sub(s.Since) >= lagGrace
		switch n := node(s.Name); {
		case n != nil && n.Status == fsm.MemberDown:
		case n != nil && n.Status == fsm.MemberLeft:
			add("this server has left, so the cluster tolerates fewer failures; start supnode on it again")
		case lasting && s.Role == "joining" && s.Why != "":
			add(fmt.Sprintf("this server cannot vote yet: %s; see `supnode servers list`", s.Why))
		case lasting && !s.Up:
			add(fmt.Sprintf("this server does not keep up with the leader: %s; check its process, disk and network", s.Why))
		}
	}
	return found
}

// singleServer finds a cluster that the loss of a single server would stop, although it has enough hosts for three.
// More servers on one machine would not survive its loss either.
func singleServer(servers int, nodes iter.Seq[*fsm.Node]) (found []service.Problem) {
	hosts := map[string]bool{}
	for n := range nodes {
		if host, _, err := net.SplitHostPort(n.Addr); err == nil && n.Status != fsm.MemberLeft && !textutil.IsLoopback(host) {
			hosts[host] = true
		}
		if n.Voter {
			found = append(found, service.Problem{Node: n.Name, Detail: "it is the only server, so the cluster cannot survive its loss"})
		}
	}
	switch {
	case len(hosts) >= 3 && servers == 1:
		return found
	case len(hosts) >= 3 && servers == 2:
		return []service.Problem{{Detail: "the cluster has only two servers, so it cannot survive the loss of either"}}
	}
	return nil
}

// reservation is the memory of a node in bytes.
type reservation struct {
	node               sup.NodeName
	up                 bool
	reserved, capacity int64
}

func reservations(state *fsm.State) (all []reservation) {
	reserved := state.Reserved()
	for n := range state.Nodes() {
		if capacity := n.Capacity(); capacity > 0 {
			all = append(all, reservation{n.Name, n.Status == fsm.MemberUp, int64(reserved[n.Name]), int64(capacity)})
		}
	}
	return all
}

// memoryShortages finds the overcommitted nodes, and the largest node if the others could not take its place.
func memoryShortages(nodes []reservation) (found []service.Problem) {
	var reserved, capacity int64
	var largest reservation
	for _, n := range nodes {
		if n.reserved > n.capacity {
			found = append(found, service.Problem{Node: n.node,
				Detail: fmt.Sprintf("it is overcommitted: %dMiB reserved of %dMiB", n.reserved>>20, n.capacity>>20)})
		}
		reserved += n.reserved
		if !n.up {
			continue
		}
		capacity += n.capacity
		if n.capacity > largest.capacity {
			largest = n
		}
	}
	if left := capacity - largest.capacity; left > 0 && reserved > left {
		found = append(found, service.Problem{Detail: fmt.Sprintf(
			"the cluster cannot absorb the loss of %s: %dMiB reserved, and the other nodes have %dMiB",
			largest.node, reserved>>20, left>>20)})
	}
	return found
}
