package node

import (
	"context"
	"fmt"
	"time"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// Upgrade raises the version of the replicated state to the latest one that this node's program reads. Until then nodes of the
// former version can take part, and be put back; afterwards all that is new may be used. It is refused with older_nodes
// when a server, or a node that is up, reads less.
func (n *Node) Upgrade(ctx context.Context) error {
	_, err := n.Do(ctx, fsm.Command{Upgrade: &fsm.Upgrade{Version: format.Version}}, idempotencyKey(ctx))
	return err
}

// checkVersion refuses a request that has what servers or nodes may not know yet, before it enters the log: there it would stop them.
func (s *server) checkVersion(cmd fsm.Command) error {
	if up := cmd.Upgrade; up != nil { // the entry alone would end older servers
		var p *sup.Problem
		servers := s.replica.Voters()
		s.replica.FSM.View(func(state *fsm.State) { p = state.Upgradable(up, servers...) })
		return orNil(p)
	}
	var version int
	s.replica.FSM.View(func(state *fsm.State) { version = state.Version() })
	if version >= format.Version {
		return nil
	}
	needs, place := format.Needs(cmd)
	if needs <= version {
		return nil
	}
	var older []sup.NodeReason
	s.replica.FSM.View(func(state *fsm.State) { older = state.Older(needs) })
	p := &sup.Problem{Code: sup.CodeOlderNodes, Reasons: older}
	p.Detail = fmt.Sprintf("%s is new, and this cluster keeps to what the former version knows; all nodes could: run `supnode cluster upgrade`, then ask again", place)
	if len(older) > 0 {
		p.Node = older[0].Node
		p.Detail = fmt.Sprintf("%s is new, and not yet known to %s: install this version of supnode on every node, run `supnode cluster upgrade`, then ask again",
			place, fsm.Names(older))
	}
	return p
}

func orNil(p *sup.Problem) error {
	if p == nil {
		return nil
	}
	return p
}

// clusterInfo is what holds for the whole cluster, or would after a change of its settings.
func clusterInfo(s *fsm.State, change *fsm.Set) *sup.ClusterInfo {
	set := s.Settings()
	if change != nil {
		set = set.With(change)
	}
	c := &sup.ClusterInfo{ID: s.Cluster(), Version: s.Version(), Latest: format.Version, Older: s.Older(format.Version),
		HeartbeatInterval: sup.Duration(set.HeartbeatInterval), LeaseTTL: sup.Duration(set.LeaseTTL), FastFailover: set.FastFailover, EventHistory: set.EventHistory,
		NodeLostAfter: sup.Duration(set.Lease().Wait()).Round(time.Millisecond)}
	if c.Older == nil {
		c.Older = []sup.NodeReason{}
	}
	for _, r := range s.Revoked() {
		c.Revoked = append(c.Revoked, sup.Revoked{Node: r.Node, Until: time.Unix(0, r.Wall).UTC()})
	}
	return c
}
