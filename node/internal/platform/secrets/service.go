// Package secrets encrypts, generates and expires secrets on the leader, and holds the keys of
// secrets.key_file (docs/guides/secrets.md).
package secrets

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/consensus/voters"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/rpc"
)

// Service is the secret service of one node.
type Service struct {
	*Keys
	host *service.Host
}

// New reads the key file. If keyFile is empty, values are stored unencrypted.
func New(h *service.Host, keyFile string) (*Service, error) {
	keys, err := Open(keyFile, h.Log)
	return &Service{keys, h}, err
}

// Hooks returns the service's hooks. Prepare encrypts values, so a hook that reads one must come first.
func (s *Service) Hooks() service.Hooks {
	return service.Hooks{
		Run: s.Run, Lead: s.lead, Answer: s.answer, Prepare: s.prepare, Blocks: s.blocks,
		Problems: []service.ProblemKind{
			service.LocalProblem(health.SecretsKey, func() []string { return []string{s.MissingKeys()} }),
		},
	}
}

// MissingKeys explains which of the keys in use this node lacks. It returns "" if there are none, and on an agent.
func (s *Service) MissingKeys() string {
	if server := s.host.Server(); server != nil {
		return s.describeMissing(keysInUse(server))
	}
	return ""
}

func (s *Service) lead(ctx context.Context, server service.Server) {
	var wg sync.WaitGroup
	wg.Go(func() { s.expire(ctx, server) })
	s.yieldWithoutKeys(ctx, server)
	wg.Wait()
}

// votersKeys asks the other voters which keys they have.
func (s *Service) votersKeys(ctx context.Context, server service.Server) []Voter {
	others := server.OtherVoters()
	answers := make([]Voter, len(others))
	var wg sync.WaitGroup
	for i, other := range others {
		wg.Go(func() {
			who, err := s.host.Peers.Who(ctx, other)
			answers[i] = Voter{Name: other.Name, Answered: err == nil, Keys: who.SecretKeys}
		})
	}
	wg.Wait()
	return answers
}

// keysInUse returns the IDs of the keys that current values need.
func keysInUse(server service.Server) (ids []string) {
	server.View(func(state *fsm.State) { ids = state.SecretKeys() })
	return ids
}

// keyCheckInterval is how often the leader checks that it has the keys in use.
const keyCheckInterval = time.Second

// yieldWithoutKeys transfers leadership while this server lacks a key that another voter has.
func (s *Service) yieldWithoutKeys(ctx context.Context, server service.Server) {
	var logged []string
	for range poll.Every(ctx, keyCheckInterval) {
		inUse := keysInUse(server)
		missing := Missing(inUse, s.IDs())
		if len(missing) > 0 {
			if !slices.Equal(missing, logged) {
				s.host.Log.Error("secrets.key_file lacks keys; children that need them cannot start while this server leads",
					"keys", missing)
			}
			if next := s.Successor(s.votersKeys(ctx, server), inUse); next != "" {
				_ = server.Transfer(ctx, next) // retried at the next tick
			}
		}
		logged = missing
	}
}

// blocks explains why a joining server must not vote yet, or returns "". A key that the
// leader lacks too may be lost, and blocks nothing.
func (s *Service) blocks(ctx context.Context, server service.Server, move voters.Move) string {
	joiner := move.Vote
	if joiner == "" {
		return ""
	}
	needed := slices.DeleteFunc(keysInUse(server), s.Lacks)
	if len(needed) == 0 {
		return ""
	}
	who, err := s.host.Peers.Who(ctx, s.host.Peers.Server(rpc.NodeOf(joiner)))
	if err != nil {
		return "it has not reported its keys for secrets"
	}
	if missing := Missing(needed, who.SecretKeys); len(missing) > 0 {
		return fmt.Sprintf("its secrets.key_file lacks the key %s", missing[0])
	}
	return ""
}
