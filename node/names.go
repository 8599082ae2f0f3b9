package node

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// PutName registers a global name for a child. The name follows the child across nodes and lasts as
// long as the child exists. If another child has it, the error is a *supervisor.NameTakenError.
func (n *Node) PutName(ctx context.Context, name string, child sup.Ref) error {
	k := sup.KeyOf(child.Key())
	if k.Supervisor == "" || k.Child == "" {
		return sup.InvalidSpec([]sup.FieldError{{Location: "child", Message: "both the supervisor and the child are required"}})
	}
	_, err := n.Do(ctx, fsm.Command{SetName: &fsm.SetName{Name: name, Key: k}}, idempotencyKey(ctx))
	return err
}

// DeleteName unregisters a global name.
func (n *Node) DeleteName(ctx context.Context, name string) error {
	_, err := n.Do(ctx, fsm.Command{SetName: &fsm.SetName{Name: name}}, idempotencyKey(ctx))
	return err
}

// Named returns a reference to the child with a global name, or a *supervisor.NameNotFoundError.
func (n *Node) Named(ctx context.Context, name string) (sup.Ref, error) {
	a, err := n.Read(ctx, Query{Kind: QueryNames, Name: name})
	if err != nil {
		return sup.Ref{}, err
	}
	return n.Ref(a.Names[0].Supervisor, a.Names[0].Child), nil
}

// Names returns all global names, sorted.
func (n *Node) Names(ctx context.Context) (all []sup.NameInfo, err error) {
	q := Query{Kind: QueryNames}
	for {
		a, err := n.Read(ctx, q)
		if err != nil {
			return nil, err
		}
		if all = append(all, a.Names...); a.Next == "" {
			return all, nil
		}
		q.After = a.Next
	}
}

func nameNotFound(name string) *sup.Problem {
	return &sup.Problem{Code: sup.CodeNameNotFound, Name: name, Detail: fmt.Sprintf("no child has the name %q", name)}
}

// namesOf answers a QueryNames.
func namesOf(s *fsm.State, q Query, limit int) (list []sup.NameInfo, next string, err error) {
	var named []fsm.Named
	more := false
	if q.Name == "" {
		named, more = s.Names(q.After, limit)
	} else if k, ok := s.NameOf(q.Name); ok {
		named = []fsm.Named{{Name: q.Name, Key: k}}
	} else {
		return nil, "", nameNotFound(q.Name)
	}
	list = make([]sup.NameInfo, 0, len(named))
	for _, one := range named {
		info := sup.NameInfo{Name: one.Name, Supervisor: one.Key.Supervisor, Child: one.Key.Child}
		if c := s.Child(one.Key); c != nil {
			info.Status, info.Node = c.Status(s.Clock()), c.Node
		}
		list = append(list, info)
	}
	if more {
		next = list[len(list)-1].Name
	}
	return list, next, nil
}
