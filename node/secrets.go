package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/admission"
	"github.com/supnode/supnode/node/internal/secrets"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// QuerySecrets reads the names and users of secrets, but never their values; see SecretsQuery.
const QuerySecrets QueryKind = "secrets"

// SecretsQuery returns the query for one secret, or for a page of all if name is empty.
func SecretsQuery(name string) Query { return Query{Kind: QuerySecrets, Secret: &name} }

// SecretsConfig configures the storage of secrets.
type SecretsConfig struct {
	// KeyFile holds the keys that encrypt values, one per line in base64. Every server needs the same
	// file. If it is empty, values are stored unencrypted.
	KeyFile string
}

// PutSecret creates a secret or replaces its value. Children get the new value at their next start;
// see supervisor.RestartOptions.Secret.
func (n *Node) PutSecret(ctx context.Context, name string, value []byte) (sup.SecretInfo, error) {
	return n.changeSecret(ctx, name, fsm.Command{PutSecret: &fsm.PutSecret{Name: name, Value: value}})
}

// RevertSecret undoes the last PutSecret.
func (n *Node) RevertSecret(ctx context.Context, name string) (sup.SecretInfo, error) {
	return n.changeSecret(ctx, name, fsm.Command{RevertSecret: &fsm.RevertSecret{Name: name}})
}

func (n *Node) changeSecret(ctx context.Context, name string, cmd fsm.Command) (sup.SecretInfo, error) {
	if _, err := n.Do(ctx, cmd, idempotencyKey(ctx)); err != nil {
		return sup.SecretInfo{}, err
	}
	a, err := n.Read(ctx, SecretsQuery(name))
	if err != nil { // the change has succeeded
		return sup.SecretInfo{Name: name}, nil
	}
	return a.Secrets[0], nil
}

// DeleteSecret deletes a secret. If a supervisor names it, the error is a *supervisor.ConflictError.
func (n *Node) DeleteSecret(ctx context.Context, name string) error {
	_, err := n.Do(ctx, fsm.Command{DeleteSecret: &fsm.DeleteSecret{Name: name}}, idempotencyKey(ctx))
	return err
}

// Secrets describes all secrets, sorted by name.
func (n *Node) Secrets(ctx context.Context) (all []sup.SecretInfo, err error) {
	for q := SecretsQuery(""); ; {
		a, err := n.Read(ctx, q)
		if err != nil {
			return nil, err
		}
		if all, q.After = append(all, a.Secrets...), a.Next; a.Next == "" {
			return all, nil
		}
	}
}

// maxSecretsPage bounds a page of secrets, each of which can list many users.
const maxSecretsPage = 200

func (s *server) querySecrets(state *fsm.State, q Query, limit int) (a Answer, err error) {
	if q.Secret != nil && *q.Secret != "" {
		info, p := state.SecretInfo(*q.Secret)
		if p != nil {
			return a, p
		}
		a.Secrets = []sup.SecretInfo{info}
	} else if list, more := state.SecretInfos(q.After, min(limit, maxSecretsPage)); more {
		a.Secrets, a.Next = list, list[len(list)-1].Name
	} else {
		a.Secrets = list
	}
	for i := range a.Secrets {
		a.Secrets[i].KeyMissing = s.node.keys.Lacks(a.Secrets[i].Key)
	}
	return a, nil
}

// prepareSecret encrypts the value of a put, and refuses to revert to a value that the leader cannot
// decrypt. A retry gets the recorded outcome.
func (s *server) prepareSecret(ctx context.Context, cmd *fsm.Command) (p *sup.Problem) {
	if revert := cmd.RevertSecret; revert != nil {
		s.replica.FSM.View(func(state *fsm.State) {
			x := state.Secret(revert.Name)
			if state.RequestHash(cmd.Request.Key) == nil && x != nil && x.Previous != nil && s.node.keys.Lacks(x.Previous.KeyID) {
				p = admission.KeyMissing("the previous value of secret "+x.Name, x.Previous.KeyID, s.node.cfg.Name)
			}
		})
	}
	if cmd.RekeySecret != nil {
		return s.prepareRekey(ctx, cmd)
	}
	if cmd.PutSecret == nil {
		return p
	}
	var inUse []string
	var storedHash []byte
	others := s.votersKeys(ctx)
	s.replica.FSM.View(func(state *fsm.State) { inUse, storedHash = state.SecretKeys(), state.RequestHash(cmd.Request.Key) })
	*cmd, p = s.node.keys.Encrypt(*cmd, others, inUse, storedHash)
	return p
}

// votersKeys asks the other voters which keys they have.
func (s *server) votersKeys(ctx context.Context) []secrets.Voter {
	others := s.election.OtherVoters()
	voters := make([]secrets.Voter, len(others))
	var wg sync.WaitGroup
	for i, other := range others {
		wg.Go(func() {
			who, err := s.node.peers.Who(ctx, other)
			voters[i] = secrets.Voter{Name: other.Name, Answered: err == nil, Keys: who.SecretKeys}
		})
	}
	wg.Wait()
	return voters
}

// secretKeysInUse returns the IDs of the keys that current values need.
func (s *server) secretKeysInUse() (ids []string) {
	s.replica.FSM.View(func(state *fsm.State) { ids = state.SecretKeys() })
	return ids
}

// keyCheckInterval is how often the leader checks that it has the keys in use.
const keyCheckInterval = time.Second

// yieldWithoutKeys transfers leadership while this server lacks a key that another voter has.
func (s *server) yieldWithoutKeys(ctx context.Context) {
	tick := time.NewTicker(keyCheckInterval)
	defer tick.Stop()
	var logged []string
	for {
		inUse := s.secretKeysInUse()
		missing := secrets.Missing(inUse, s.node.keys.IDs())
		if len(missing) > 0 {
			if !slices.Equal(missing, logged) {
				s.node.log.Error("secrets.key_file lacks keys; children that need them cannot start while this server leads", "keys", missing)
			}
			if next := s.node.keys.Successor(s.votersKeys(ctx), inUse); next != "" {
				_ = s.election.Transfer(ctx, next) // retried at the next tick
			}
		}
		logged = missing
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// lacksSecretKeys explains why a joining server must not vote yet, or returns "". A key that the
// leader lacks too may be lost, and blocks nothing.
func (s *server) lacksSecretKeys(ctx context.Context, joiner raft.ServerID) string {
	if joiner == "" {
		return ""
	}
	needed := slices.DeleteFunc(s.secretKeysInUse(), s.node.keys.Lacks)
	if len(needed) == 0 {
		return ""
	}
	who, err := s.node.peers.Who(ctx, s.node.peers.Server(rpc.NodeOf(joiner)))
	if err != nil {
		return "it has not reported its keys for secrets"
	}
	if missing := secrets.Missing(needed, who.SecretKeys); len(missing) > 0 {
		return fmt.Sprintf("its secrets.key_file lacks the key %s", missing[0])
	}
	return ""
}
