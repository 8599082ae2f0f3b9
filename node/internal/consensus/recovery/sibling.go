package recovery

import (
	"encoding/binary"
	"slices"
	"time"
	"uuid"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// Restoring a backup twice creates sibling clusters: neither descends from the other. An agent without
// a session follows its servers to a sibling only if that was recovered later, so siblings cannot take
// agents from each other in turn. Servers never follow a sibling.

// NewClusterID returns the ID of a cluster that is recovered now. It is a version 7 UUID, so every
// node that stores the ID also knows the recovery time, in any cluster version.
func NewClusterID() string { return uuid.NewV7().String() }

// recoveredAt returns the time in a cluster ID. IDs from older versions yield the zero time.
func recoveredAt(cluster string) time.Time {
	if id, err := uuid.Parse(cluster); err == nil && id[6]>>4 == 7 { // the layout is in RFC 9562, section 5.7
		return time.UnixMilli(int64(binary.BigEndian.Uint64(id[:]) >> 16)).UTC()
	}
	return time.Time{}
}

// Ancestors implements rpc.Lineage. A server must report them while it is still loading its replica,
// or its agents would take the cluster for an unrelated one and exit.
func (t *Tracker) Ancestors() (ancestors []string) {
	r := t.node.Replica()
	if r == nil {
		return t.id.Former()
	}
	r.FSM.View(func(s *fsm.State) { ancestors = s.Ancestors() })
	return ancestors
}

// LearnAncestors stores the ancestors that a server of the local cluster reported.
func (t *Tracker) LearnAncestors(who peers.WhoReply) {
	if own := t.id.Cluster(); own != "" && own != who.Cluster {
		return
	}
	for _, cluster := range who.Ancestors {
		if err := t.id.AddAncestor(cluster); err != nil {
			t.life.Fatal(err)
			return
		}
	}
}

// OtherCluster implements rpc.Lineage.
func (t *Tracker) OtherCluster(peer sup.NodeName, addr, cluster string, ancestors []string) {
	if t.id.HadRaft() || !slices.Contains(t.peers.Book.Addrs(peer), addr) || !slices.ContainsFunc(ancestors, t.id.HasAncestor) {
		return
	}
	previous, own := t.lastSibling.Swap(cluster), t.id.Cluster()
	if recoveredAt(cluster).After(recoveredAt(own)) {
		select {
		case t.siblings <- cluster:
		default: // the next refusal reports it again
		}
	} else if previous != cluster {
		t.log.Warn("not joining a cluster that was recovered before this node's; if a clock was wrong, restart with an empty data_dir",
			"server", peer, "cluster", cluster, "recovered", recoveredAt(cluster), "own_recovered", recoveredAt(own))
	}
}

// followSibling switches clusters unless the current one still grants this node a lease. The old
// cluster is not recorded as superseded, because this node would then tell its servers to shut down.
func (t *Tracker) followSibling(cluster string) {
	own := t.id.Cluster()
	if t.node.HasSession() || !recoveredAt(cluster).After(recoveredAt(own)) {
		return
	}
	t.log.Warn("cluster was recovered again; joining the newer cluster", "cluster", cluster, "previous", own)
	if err := t.id.SwitchTo(cluster); err != nil {
		t.life.Fatal(err)
		return
	}
	t.node.ClusterChanged()
	t.peers.Port.SetCluster(cluster)
}
