package election

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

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
	return struct{}{}, m.replica.Store.CheckWrite(ctx)
}

// checkDisks returns nil once this server and enough others for a majority have completed a write. An
// election that fails for lack of disks would depose a leader that still renews leases (L6).
func (m *Manager) checkDisks(ctx context.Context) error {
	return writeMajority(ctx, m.peers.ID(), m.replica.VoterIDs(), func(ctx context.Context, id raft.ServerID) error {
		if id == m.peers.ID() {
			return m.replica.Store.CheckWrite(ctx)
		}
		s := m.peers.Server(rpc.NodeOf(id))
		return m.peers.Port.Call(ctx, s.Addr, s.Name, MethodWrite, WriteRequest{Server: id}, nil)
	})
}

// writeMajority calls write for all voters and waits for a majority that includes self.
func writeMajority(ctx context.Context, self raft.ServerID, voters []raft.ServerID, write func(context.Context, raft.ServerID) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		id  raft.ServerID
		err error
	}
	results := make(chan result, len(voters))
	for _, id := range voters {
		go func() { results <- result{id, write(ctx, id)} }() // ends with ctx
	}
	written, own := 0, false
	for range voters {
		if r := <-results; r.err == nil {
			written, own = written+1, own || r.id == self
		}
		if own && 2*written > len(voters) {
			return nil
		}
	}
	if !own {
		return errors.New("its disk did not complete a write")
	}
	return fmt.Errorf("only %d of %d voters completed a disk write", written, len(voters))
}
