package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Upgrade raises the replicated state to the newest format version that this binary supports. This
// enables new features and rules out a downgrade. It fails with older_nodes if any server or live
// agent does not support that version.
func (n *Node) Upgrade(ctx context.Context) error {
	_, err := n.Do(ctx, fsm.Command{Upgrade: &fsm.Upgrade{Version: format.Version}}, idempotencyKey(ctx))
	return err
}

// CheckVersion rejects a command that needs a newer format version. Older servers would halt on its
// log entry.
func (s *server) CheckVersion(cmd fsm.Command) error {
	if up := cmd.Upgrade; up != nil { // even a rejected entry would halt older servers
		var p *sup.Problem
		var servers []sup.NodeName
		for _, entry := range s.replica.Configuration() { // joining servers receive the entry too
			if name := rpc.NodeOf(entry.ID); !slices.Contains(servers, name) {
				servers = append(servers, name)
			}
		}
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
	p.Detail = fmt.Sprintf("%s requires a newer cluster version, which all nodes support: run `supnode cluster upgrade`, then retry", place)
	if len(older) > 0 {
		p.Node = older[0].Node
		p.Detail = fmt.Sprintf("%s is not supported by %s: install this version of supnode on every node, run `supnode cluster upgrade`, then retry",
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

// clusterInfo describes the cluster, with change applied to its settings if not nil.
func clusterInfo(s *fsm.State, change *fsm.Set) *sup.ClusterInfo {
	set := s.Settings()
	if change != nil {
		set = set.With(change)
	}
	c := &sup.ClusterInfo{ID: s.Cluster(), Version: s.Version(), Latest: format.Version, Older: s.Older(format.Version),
		HeartbeatInterval: sup.Duration(set.HeartbeatInterval), LeaseTTL: sup.Duration(set.LeaseTTL), FastFailover: set.FastFailover, EventHistory: set.EventHistory,
		NodeLostAfter: sup.Duration(set.Lease().Wait()).Round(time.Millisecond)}
	if feature.RetainedTrees.In(s.Version()) {
		c.RetainedBytes, c.RetainedInUse = set.RetentionLimit(), s.RetainedBytes()
	}
	c.LegacyDefaults = s.LegacyDefaults()
	if c.Older == nil {
		c.Older = []sup.NodeReason{}
	}
	for _, r := range s.Revoked() {
		c.Revoked = append(c.Revoked, sup.Revoked{Node: r.Node, Until: time.Unix(0, r.Wall).UTC()})
	}
	return c
}
