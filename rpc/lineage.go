package rpc

import (
	"time"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Lineage lets nodes recognize clusters that were recovered from a common ancestor. Its methods are
// called during handshakes and must not block.
type Lineage interface {
	// Ancestors returns the clusters from which the local one descends.
	Ancestors() []string
	// OtherCluster reports that a peer refused a connection because it belongs to another recovered
	// cluster, which does not descend from the local one.
	OtherCluster(peer sup.NodeName, addr, cluster string, ancestors []string)
	// EarlyContact reports that a member of some cluster connected before the local node had one. ttl
	// is the peer's lease_ttl, or negative if its version does not send it. keeps is its
	// HasKeepCommands.
	EarlyContact(peer sup.NodeName, ttl time.Duration, keeps bool)
	// HasKeepCommands reports whether the local node runs commands that outlive its lease.
	HasKeepCommands() bool
	// LeaseLeft returns the rest of the local lease. A handshake reports it as the TTL when it is larger.
	LeaseLeft() time.Duration
}

// SetLineage installs l.
func (p *Port) SetLineage(l Lineage) { p.lineage.Store(&l) }

// exchangeLineage handles an authenticated greeting from outside the local cluster.
func (p *Port) exchangeLineage(cluster string, g greeting, r *reply) {
	l := p.lineage.Load()
	switch {
	case l == nil || g.Cluster == "" || g.Cluster == cluster:
	case cluster != "":
		r.Ancestors = (*l).Ancestors()
	case !feature.LeaseGreetings.In(g.Reads): // the peer is refused, but its children run until its lease ends
		(*l).EarlyContact(g.From, -1, false)
	default:
		(*l).EarlyContact(g.From, g.LeaseTTL, g.Keeps)
	}
}
