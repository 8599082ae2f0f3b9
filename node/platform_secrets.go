package node

import (
	"context"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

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
	if _, err := n.do(ctx, cmd, idempotencyKey(ctx)); err != nil {
		return sup.SecretInfo{}, err
	}
	a, err := n.read(ctx, backend.SecretsQuery(name))
	if err != nil { // the change has succeeded
		return sup.SecretInfo{Name: name}, nil
	}
	return a.Secrets[0], nil
}

// DeleteSecret deletes a secret. If a supervisor names it, the error is a *supervisor.ConflictError.
func (n *Node) DeleteSecret(ctx context.Context, name string) error {
	_, err := n.do(ctx, fsm.Command{DeleteSecret: &fsm.DeleteSecret{Name: name}}, idempotencyKey(ctx))
	return err
}

// Secrets describes all secrets, sorted by name.
func (n *Node) Secrets(ctx context.Context) (all []sup.SecretInfo, err error) {
	for q := backend.SecretsQuery(""); ; {
		a, err := n.read(ctx, q)
		if err != nil {
			return nil, err
		}
		if all, q.After = append(all, a.Secrets...), a.Next; a.Next == "" {
			return all, nil
		}
	}
}

// RekeySecret encrypts the current and the previous value of a secret with the first key of
// secrets.key_file. Its version stays the same, and no child restarts.
func (n *Node) RekeySecret(ctx context.Context, name string) (sup.SecretInfo, error) {
	return n.changeSecret(ctx, name, fsm.Command{RekeySecret: &fsm.RekeySecret{Name: name}})
}
