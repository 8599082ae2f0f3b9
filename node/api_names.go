package node

import (
	"context"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// PutName registers a global name for a child. The name follows the child across nodes and lasts as
// long as the child exists. If another child has it, the error is a *supervisor.NameTakenError.
func (n *Node) PutName(ctx context.Context, name string, child sup.Ref) error {
	k := sup.KeyOf(child.Key())
	if k.Supervisor == "" || k.Child == "" {
		return sup.InvalidSpec([]sup.FieldError{{Location: "child", Message: "both the supervisor and the child are required"}})
	}
	_, err := n.do(ctx, fsm.Command{SetName: &fsm.SetName{Name: name, Key: k}}, idempotencyKey(ctx))
	return err
}

// DeleteName unregisters a global name.
func (n *Node) DeleteName(ctx context.Context, name string) error {
	_, err := n.do(ctx, fsm.Command{SetName: &fsm.SetName{Name: name}}, idempotencyKey(ctx))
	return err
}

// Named returns a reference to the child with a global name, or a *supervisor.NameNotFoundError.
func (n *Node) Named(ctx context.Context, name string) (sup.Ref, error) {
	a, err := n.read(ctx, backend.Query{Kind: backend.QueryNames, Name: name})
	if err != nil {
		return sup.Ref{}, err
	}
	return n.Ref(a.Names[0].Supervisor, a.Names[0].Child), nil
}

// Names returns all global names, sorted.
func (n *Node) Names(ctx context.Context) (all []sup.NameInfo, err error) {
	q := backend.Query{Kind: backend.QueryNames}
	for {
		a, err := n.read(ctx, q)
		if err != nil {
			return nil, err
		}
		if all = append(all, a.Names...); a.Next == "" {
			return all, nil
		}
		q.After = a.Next
	}
}
