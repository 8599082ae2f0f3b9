package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// memberAddr returns the RPC address of a server or, on a server, of any member. It returns "" for
// other names.
func (n *Node) memberAddr(name sup.NodeName) (addr string) {
	if n.server() != nil && !slices.Contains(n.peers.Book.Names(), name) {
		addr = n.knownAddr(name)
	}
	return cmp.Or(addr, n.peers.Book.Addr(name))
}

// knownAddr returns the advertised address of a node, or "". A follower falls back to its replica,
// because the view lists the agents only if the cluster serves traffic.
func (n *Node) knownAddr(name sup.NodeName) (addr string) {
	if !n.isLeader() {
		for known, addr := range n.view.Load().Addrs {
			if known == name {
				return addr
			}
		}
	}
	if s := n.server(); s != nil {
		s.replica.FSM.View(func(state *fsm.State) {
			if m := state.Node(name); m != nil {
				addr = m.Addr
			}
		})
	}
	return addr
}

// allowsRelay requires a server at one end. An agent chooses its own advertised address, so relaying
// between agents would let it reach any address that this host can.
func (n *Node) allowsRelay(from, to sup.NodeName) bool {
	servers := n.peers.Book.Names()
	return n.server() != nil && (slices.Contains(servers, from) || slices.Contains(servers, to))
}

// networkWarning describes network problems that the node currently tolerates, or returns "".
func (n *Node) networkWarning() string {
	var warnings []string
	if relay := n.router.Relay(); relay != "" {
		warnings = append(warnings, fmt.Sprintf("the leader is only reachable through %s", relay))
	}
	if advice := n.peers.SlowNetworkAdvice(); advice != "" {
		warnings = append(warnings, advice)
	}
	return strings.Join(warnings, "; ")
}
