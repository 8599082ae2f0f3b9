package election

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/rpc"
)

// MethodWrite asks a server to complete a test write: WriteRequest → nothing.
const MethodWrite = "write"

// WriteRequest names the server that must answer MethodWrite.
type WriteRequest struct {
	Server raft.ServerID `cbor:"1,keyasint"`
}

// HandleWrite serves MethodWrite.
func (m *Manager) HandleWrite(ctx context.Context, req WriteRequest) (struct{}, error) {
	if req.Server != m.peers.ID() {
		return struct{}{}, fmt.Errorf("it is %s, not %s", m.peers.ID(), req.Server)
	}
	return struct{}{}, m.checkDisk(ctx)
}

// MaxWrite returns the longest disk write with which the leases outlast an election. Five writes follow
// each other until the new leader grants, and the lease allows five Raft timeouts for them.
func MaxWrite(l fsm.Lease) time.Duration { return time.Duration(l.RaftTimeout()) }

// checkDisk returns nil if the local disk is fast enough for an election.
func (m *Manager) checkDisk(ctx context.Context) error {
	return timeWrite(ctx, MaxWrite(m.peers.Lease()), m.replica.Store.CheckWrite)
}

// timeWrite returns nil if a write takes at most limit. It tries twice, because a write may have to wait
// for others.
func timeWrite(ctx context.Context, limit time.Duration, write func(context.Context) error) error {
	var took time.Duration
	for range 2 {
		began := time.Now()
		if err := write(ctx); err != nil {
			return fmt.Errorf("its disk did not complete a write: %w", err)
		}
		if took = time.Since(began); took <= limit {
			return nil
		}
	}
	return fmt.Errorf("its disk is too slow for an election: a write took %s, and lease_ttl allows %s", took.Round(time.Millisecond), limit)
}

// checkDisks returns nil once this server and enough others for a majority have completed a write in time.
// An election that fails or outlasts the leases would depose a leader that still renews leases (L6).
func (m *Manager) checkDisks(ctx context.Context) error {
	return awaitMajority(ctx, m.peers.ID(), m.replica.VoterIDs(), "completed a disk write in time",
		func(ctx context.Context, id raft.ServerID) error {
			if id == m.peers.ID() {
				return m.checkDisk(ctx)
			}
			s := m.peers.Server(rpc.NodeOf(id))
			return m.peers.Port.Call(ctx, s.Addr, s.Name, MethodWrite, WriteRequest{Server: id}, nil)
		})
}
