package replica

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Configuration returns the latest Raft configuration, which may be uncommitted.
func (r *Replica) Configuration() []raft.Server {
	return r.Raft.GetConfiguration().Configuration().Servers
}

// Voters returns the sorted names of the voters.
func (r *Replica) Voters() (names []sup.NodeName) {
	for _, id := range r.VoterIDs() {
		names = append(names, rpc.NodeOf(id))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// VoterIDs returns the Raft IDs of the voters.
func (r *Replica) VoterIDs() []raft.ServerID { return voting(r.Configuration()) }

// IsSoleVoter reports whether Raft runs, and no other server votes in its latest configuration. It does not wait for
// Raft's goroutines.
func (r *Replica) IsSoleVoter() bool {
	return r.Started() && slices.Equal(r.VoterIDs(), []raft.ServerID{r.id})
}

func voting(conf []raft.Server) (ids []raft.ServerID) {
	for _, s := range conf {
		if s.Suffrage == raft.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// IDOf returns the Raft ID of a node. During a replacement it prefers the newest voter.
func (r *Replica) IDOf(name sup.NodeName) (id raft.ServerID) {
	for _, s := range r.Configuration() {
		if rpc.NodeOf(s.ID) == name && (s.Suffrage == raft.Voter || id == "") {
			id = s.ID
		}
	}
	return id
}

// ServerList converts a Raft configuration to its form in the replicated state.
func ServerList(conf []raft.Server) (list []fsm.Server) {
	for _, s := range conf {
		list = append(list, fsm.Server{Node: rpc.NodeOf(s.ID), ID: peers.DiskOf(s.ID)})
	}
	return list
}

// Admitted returns the servers recorded in the replicated state. A replacement server that
// registered before it is recorded would be rejected permanently.
func (r *Replica) Admitted() []raft.ServerID {
	var recorded []fsm.Server
	r.FSM.View(func(s *fsm.State) { recorded = s.Servers() })
	return admitted(recorded, r.Configuration())
}

// admitted falls back to the voters if no servers are recorded, as in format version 1.
func admitted(recorded []fsm.Server, conf []raft.Server) (ids []raft.ServerID) {
	if recorded == nil {
		return voting(conf)
	}
	for _, l := range recorded {
		ids = append(ids, peers.ServerID(l.Node, l.ID))
	}
	return ids
}

// Advertised returns the configured servers with the addresses they registered.
func (r *Replica) Advertised() (all []peers.Server) {
	conf := r.Configuration()
	r.FSM.View(func(s *fsm.State) {
		for _, entry := range conf {
			server := peers.Server{Name: rpc.NodeOf(entry.ID)}
			if m := s.Node(server.Name); m != nil {
				server.Addr = m.Addr
			}
			all = append(all, server)
		}
	})
	return all
}
