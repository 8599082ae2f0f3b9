package membership

import (
	"cmp"
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/consensus/voters"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// MethodJoin invites a node to become a server: JoinRequest → JoinReply.
const MethodJoin = "enlist"

// JoinRequest is the leader's invitation.
type JoinRequest struct {
	// ID is the Raft ID with which the node must start Raft. If empty, the node only reports its
	// ID.
	ID raft.ServerID `cbor:"1,keyasint,omitempty"`
	// Leader is the caller's Raft ID. The second server of a cluster has no other server to confirm
	// it.
	Leader raft.ServerID `cbor:"2,keyasint,omitempty"`
}

// JoinReply holds the node's Raft ID and the highest format version it reads.
type JoinReply struct {
	ID    raft.ServerID `cbor:"1,keyasint"`
	Reads int           `cbor:"2,keyasint"`
}

const joinTask = "complete a change of the servers"

// AdvanceJoins performs the next step of the pending joins.
func (m *Manager) AdvanceJoins(ctx context.Context) {
	known := m.replica.Admitted()
	for _, s := range m.replica.Configuration() {
		if s.Suffrage != raft.Voter && slices.Contains(known, s.ID) {
			m.invite(ctx, s.ID)
		}
	}
	err := m.Exclusive(ctx, func() error {
		step, waits := voters.Next(m.checkLogs(ctx))
		if why := m.Blocks(ctx, step); why != "" {
			waits[cmp.Or(step.Vote, step.Remove)], step = why, voters.Move{}
		}
		m.joinWaits.Store(&waits)
		switch {
		case step.Vote != "":
			m.log.Info("promoting server to voter", "server", step.Vote)
			return m.reconfigure(ctx, func(r *raft.Raft) raft.IndexFuture {
				return r.AddVoter(step.Vote, raft.ServerAddress(step.Vote), 0, changeTimeout)
			})
		case step.Remove != "":
			return m.removeServer(ctx, step.Remove)
		}
		return nil
	})
	if err != nil && ctx.Err() == nil {
		m.log.Warn("membership change failed; will retry", "error", err)
	}
	health.Report(ctx, joinTask, err)
}

// invite tells a newly configured server to start Raft.
func (m *Manager) invite(ctx context.Context, id raft.ServerID) {
	name := rpc.NodeOf(id)
	for _, addr := range m.resolve(raft.ServerAddress(id)) {
		callCtx, cancel := context.WithTimeout(ctx, m.peers.CallTimeout())
		err := m.peers.Port.Call(callCtx, addr, name, MethodJoin, JoinRequest{ID: id, Leader: m.peers.ID()}, nil)
		cancel()
		if err == nil {
			m.peers.Book.MarkReachable(name, addr)
			return
		}
	}
}

// identify asks a node for the Raft ID it would have as a server.
func (m *Manager) identify(ctx context.Context, name sup.NodeName, addr string) (reply JoinReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, m.peers.CallTimeout())
	defer cancel()
	err = m.peers.Port.Call(ctx, addr, name, MethodJoin, JoinRequest{}, &reply)
	return reply, err
}

// Wiped returns the voters that wait with an empty data directory and support the given format
// version. They must not block an upgrade, because replacing them requires version 2.
func (m *Manager) Wiped(ctx context.Context, version int) (names []sup.NodeName) {
	for _, name := range m.replica.Voters() {
		if addr := m.unknown.emptyAddr(name); addr != "" {
			if is, err := m.identify(ctx, name, addr); err == nil && is.Reads >= version {
				names = append(names, name)
			}
		}
	}
	return names
}
