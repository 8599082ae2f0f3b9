package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// surveyTimeout bounds a round of calls to the nodes.
const surveyTimeout = 2 * time.Second

// prepare checks the first change of the tokens, and adds the import if the cluster needs no explicit one.
// A server that does not answer is no obstacle, because a token must be revocable while a server is down.
func (s *Service) prepare(ctx context.Context, server service.Server, r *service.Request) *sup.Problem {
	if r.Command.ChangeTokens == nil || r.Retry {
		return nil
	}
	if p := s.prepareScope(server, r); p != nil {
		return p
	}
	c := r.Command.ChangeTokens
	var imported, adopts bool
	server.View(func(state *fsm.State) { imported, adopts = state.Tokens() != nil, state.AdoptsTokens() })
	explicit := len(c.Import) > 0
	if imported || !explicit && !adopts {
		return nil // Apply decides
	}
	own := s.fileTokens()
	for _, a := range s.survey(ctx, server, func(m *fsm.Node) bool { return m.Voter }, 0) {
		switch {
		case a.err != nil || !a.HasAdmin:
		case a.TokensFile == "":
			return &sup.Problem{Code: sup.CodeConflict, Node: a.node.Name, Detail: fmt.Sprintf(
				"server %s has no admin.tokens_file; create one with `supnode token new`, and restart every server with it", a.node.Name)}
		case !explicit && a.TokensFile != digestOf(own):
			return &sup.Problem{Code: sup.CodeConflict, Node: a.node.Name, Detail: fmt.Sprintf(
				"the tokens files of %s and %s differ; run `supnode token import FILE` with the right one first",
				a.node.Name, s.host.Peers.Name)}
		}
	}
	if explicit {
		return nil
	}
	change := *c
	change.Import = own
	r.Command.ChangeTokens = &change
	_, err := request.Prepare(r.Command)
	p, _ := errors.AsType[*sup.Problem](err)
	return p
}

// List implements auth.Authority.
func (s *Service) List(ctx context.Context) ([]auth.ListedToken, error) {
	return s.list.Call(ctx, struct{}{})
}

func (s *Service) handleList(ctx context.Context, server service.Server, _ struct{}) (infos []auth.ListedToken, err error) {
	if err := server.CatchUp(ctx); err != nil {
		return nil, err
	}
	tokens := s.fileTokens()
	server.View(func(state *fsm.State) {
		if list := state.Tokens(); list != nil {
			tokens = list.Tokens
		}
	})
	for _, t := range tokens {
		info := auth.ListedToken{
			TokenInfo: sup.TokenInfo{Name: t.Name, Role: t.Role, CreatedAt: timeOf(t.Created), ExpiresAt: timeOf(t.Expires)},
		}
		if grant, _ := grantOf(t); grant != nil { // an unusable one keeps the role limited
			info.Role, info.Scope, info.Reach = grant.Role, &grant.Scope, new(s.Reach(grant))
		}
		infos = append(infos, info)
	}
	return infos, nil
}

// Announce implements auth.Authority. It calls as the node, because the client may have revoked its own token.
func (s *Service) Announce(ctx context.Context) ([]sup.NodeName, error) {
	return s.announce.Call(withoutClient(ctx), struct{}{})
}

func (s *Service) handleAnnounce(ctx context.Context, server service.Server, _ struct{}) (behind []sup.NodeName, err error) {
	var index uint64
	server.View(func(state *fsm.State) {
		if state.Tokens() != nil {
			index = state.Tokens().Index
		}
	})
	for _, a := range s.survey(ctx, server, func(m *fsm.Node) bool { return m.Voter || m.Live() }, index) {
		if a.node.Voter && a.Saved < index {
			behind = append(behind, a.node.Name)
		}
	}
	return behind, nil
}

// answer is the result of asking one node for its state.
type answer struct {
	state
	node *fsm.Node
	err  error
}

// survey asks the selected nodes for their state, and repeats that until they have saved the tokens of index.
func (s *Service) survey(ctx context.Context, server service.Server, selected func(*fsm.Node) bool, index uint64) []answer {
	var servers, agents []*fsm.Node
	server.View(func(state *fsm.State) {
		for m := range state.Nodes() {
			if selected(m) && m.Voter {
				servers = append(servers, m)
			} else if selected(m) {
				agents = append(agents, m)
			}
		}
	})
	ctx, cancel := context.WithTimeout(withoutClient(ctx), s.host.Peers.Port.Timeout(surveyTimeout))
	defer cancel()
	return peers.FanOut(slices.Concat(servers, agents), func(m *fsm.Node) answer {
		a := answer{node: m}
		a.err = poll.Until(ctx, func() (bool, error) {
			err := s.host.Peers.Port.Call(ctx, m.Addr, m.Name, methodState, s.host.View.Load().TokenState(), &a.state)
			return a.Saved >= index, err
		})
		return a
	})
}
