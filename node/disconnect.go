package node

import (
	"context"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// ReleaseNode declares that no commands are running on a down node, so that its disconnected
// children restart elsewhere. If the declaration is wrong, they run twice until the node reconnects.
// For a node that is up, the error is a *supervisor.NodeInUseError.
func (n *Node) ReleaseNode(ctx context.Context, name sup.NodeName) error {
	_, err := n.Do(ctx, fsm.Command{ReleaseNode: &fsm.ReleaseNode{Node: name}}, idempotencyKey(ctx))
	return err
}

// maxListedOrphans bounds NodeInfo.Orphans.
const maxListedOrphans = 100

func listOrphans(state *fsm.State, n sup.NodeName) (list []sup.Orphan) {
	all := state.Orphans(n)
	for _, o := range all[:min(len(all), maxListedOrphans)] {
		list = append(list, sup.Orphan{Supervisor: o.Key.Supervisor, Child: o.Key.Child, Incarnation: o.Inc.Token()})
	}
	return list
}

// withOrphans adds to the outcome of a stop the nodes on which a copy may still be running.
func (s *server) withOrphans(cmd fsm.Command, o Outcome) Outcome {
	if cmd.StopSupervisor == nil && cmd.StopChild == nil && cmd.TerminateChild == nil {
		return o
	}
	k := new(cmd).Concerns() // only this copy escapes
	s.replica.FSM.View(func(state *fsm.State) {
		orphans := state.OrphansOf(k)
		if k.Child == "" {
			orphans = state.Orphans("")
		}
		for _, orphan := range orphans {
			if orphan.Key.Supervisor == k.Supervisor && !slices.Contains(o.OrphanNodes, orphan.Node) {
				o.OrphanNodes = append(o.OrphanNodes, orphan.Node)
			}
		}
	})
	return o
}
