package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/node/leader"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// This file implements service.Server, except for Execute and CheckVersion.

func (s *server) View(read func(*fsm.State))  { s.replica.FSM.View(read) }
func (s *server) IsLeader() bool              { return s.election.Leadership() != nil }
func (s *server) VoterIDs() []raft.ServerID   { return s.replica.VoterIDs() }
func (s *server) OtherVoters() []peers.Server { return s.election.OtherVoters() }

func (s *server) Transfer(ctx context.Context, to sup.NodeName) error {
	return s.election.Transfer(ctx, to)
}

func (s *server) CatchUp(ctx context.Context) error {
	lead := s.election.Leadership()
	if lead == nil {
		return s.node.router.NotLeader()
	}
	index, err := lead.Driver.ReadIndex(ctx)
	if errors.Is(err, leader.ErrOver) {
		return s.node.router.NotLeader()
	} else if err != nil {
		return err
	}
	return s.replica.FSM.WaitIndex(ctx, index)
}

func (s *server) Barrier(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, request.LeaderTimeout(ctx))
	defer cancel()
	if !s.election.Barrier(ctx) {
		return s.node.router.NotLeader()
	}
	return nil
}

func (s *server) Propose(ctx context.Context, p service.Proposal) (ok bool, err error) {
	if !p.LockServers {
		return s.propose(ctx, p)
	}
	err = s.members.Exclusive(ctx, func() error {
		ok, err = s.propose(context.WithoutCancel(ctx), p)
		return err
	})
	return ok, err
}

func (s *server) propose(ctx context.Context, p service.Proposal) (bool, error) {
	lead := s.election.Leadership() // before the check, which another leader could invalidate
	if lead == nil {
		return false, s.node.router.NotLeader()
	}
	if err := s.CheckVersion(p.Command); err != nil {
		return false, err
	}
	if p.Check != nil {
		if err := p.Check(); err != nil {
			return false, err
		}
	}
	res, err := lead.Driver.Ask(ctx, p.Command)
	if err != nil {
		return false, unknownIfOver(err)
	}
	return res.Status == fsm.OK, orNil(res.Problem)
}

// unknownIfOver marks the error of a proposal that the next leader may still commit.
func unknownIfOver(err error) error {
	if errors.Is(err, leader.ErrOver) {
		return fmt.Errorf("%w: %w", rpc.ErrOutcomeUnknown, err)
	}
	return err
}
