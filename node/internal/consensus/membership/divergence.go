package membership

import (
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Divergence lists the servers whose state differed from the local one at the last comparison.
type Divergence struct {
	From []sup.NodeName
	// Outvoted means that they are a majority of the voters, so the local replica is the suspect.
	Outvoted bool
}

// compareDigests updates the divergence from a round of probes. A server that is down or has no digest
// in common keeps its previous verdict.
func (m *Manager) compareDigests(servers []sup.ServerInfo, results []probeResult) {
	m.health.mu.Lock()
	defer m.health.mu.Unlock()
	diverged := map[raft.ServerID]bool{}
	for i, s := range servers {
		id := raft.ServerID(s.ID)
		diverged[id] = m.health.diverged[id]
		index, equal := peers.CompareDigests(m.replica.Digests(), results[i].Digests)
		if index == 0 || results[i].failure != "" {
			continue
		}
		if !equal && !diverged[id] {
			m.log.Error("replicated state differs from another server's", "server", s.Name, "index", index)
		}
		diverged[id] = !equal
	}
	m.health.diverged = diverged
}

// Divergence returns the result of the last comparison with the other voters.
func (m *Manager) Divergence() (d Divergence) {
	ids := m.replica.VoterIDs()
	m.health.mu.Lock()
	defer m.health.mu.Unlock()
	for _, id := range ids {
		if m.health.diverged[id] {
			d.From = append(d.From, rpc.NodeOf(id))
		}
	}
	d.Outvoted = len(d.From) > len(ids)/2
	return d
}
