package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Exclusive runs f while no other membership decision can be made on this server. Checks that depend
// on live probes cannot be repeated in Apply, so f must cover both the check and the commit.
func (m *Manager) Exclusive(ctx context.Context, f func() error) error {
	select {
	case m.changing <- struct{}{}:
	case <-ctx.Done():
		return &sup.Problem{Code: sup.CodeBusy, Detail: "another change of the servers or cluster settings is in progress; try again"}
	}
	defer func() { <-m.changing }()
	m.changeLead = m.election.Leadership()
	if m.changeLead == nil {
		return m.router.NotLeader()
	}
	return f()
}

// reconfigure commits a Raft configuration change and records it in the replicated state. It must be
// called within Exclusive. Its errors make the router retry.
func (m *Manager) reconfigure(ctx context.Context, change func(*raft.Raft) raft.IndexFuture) error {
	if m.election.Leadership() != m.changeLead { // another leader may have invalidated the check
		return m.router.NotLeader()
	}
	switch err := change(m.replica.Raft).Error(); {
	case errors.Is(err, raft.ErrNotLeader):
		return m.router.NotLeader()
	case err != nil:
		return fmt.Errorf("%w: %w", rpc.ErrOutcomeUnknown, err)
	}
	m.recordServers(ctx, m.changeLead)
	return nil
}

func (m *Manager) removeServer(ctx context.Context, id raft.ServerID) error {
	m.log.Info("removing server", "server", id)
	return m.reconfigure(ctx, func(r *raft.Raft) raft.IndexFuture { return r.RemoveServer(id, 0, changeTimeout) })
}
