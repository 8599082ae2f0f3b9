package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/leader"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// This file implements service.Server, except for Execute, which is in server_execute.go.

func (s *server) View(read func(*fsm.State))  { s.replica.FSM.View(read) }
func (s *server) VoterIDs() []raft.ServerID   { return s.replica.VoterIDs() }
func (s *server) OtherVoters() []peers.Server { return s.election.OtherVoters() }

func (s *server) ViewServices(read func(*fsm.State, fsm.Services)) { s.source.ViewServices(read) }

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
		p.Detail = fmt.Sprintf(
			"%s is not supported by %s: install this version of supnode on every node, run `supnode cluster upgrade`, then retry",
			place, fsm.Names(older))
	}
	return p
}
