package admin

import (
	"context"
	"reflect"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/auth"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// capability returns the backend as a T, an interface of optional methods.
func capability[T any](a *api) (T, error) { return optional[T](a.node.Backend) }

func optional[T any](b Backend) (T, error) {
	t, ok := b.(T)
	if !ok {
		return t, &sup.Problem{Code: sup.CodeOlderNodes, Node: b.Name(),
			Detail: "this node does not support the operation: its backend does not implement " + reflect.TypeFor[T]().String()}
	}
	return t, nil
}

// adapter adds auditing and optional methods to a Backend. A method that the backend lacks returns an error.
type adapter struct{ Backend }

// otherLeader returns the leader, or "" if it is unknown or is this node. Every response needs it, and
// Status compares the config file's manifests with the state.
func (a adapter) otherLeader() (leader sup.NodeName) {
	if b, ok := a.Backend.(interface{ Leader() sup.NodeName }); ok {
		leader = b.Leader()
	} else {
		leader = a.Status().Leader
	}
	if leader == a.Name() {
		return ""
	}
	return leader
}

func (a adapter) Do(ctx context.Context, cmd fsm.Command, key string) (fsm.Outcome, error) {
	auditCommand(ctx, cmd)
	o, err := a.Backend.Do(ctx, cmd, key)
	noteKills(ctx, o)
	return o, err
}

func (a adapter) DoCommitted(ctx context.Context, cmd fsm.Command, key string) (fsm.Outcome, error) {
	auditCommand(ctx, cmd)
	return a.Backend.DoCommitted(ctx, cmd, key)
}

func auditCommand(ctx context.Context, cmd fsm.Command) {
	k := cmd.Concerns()
	auditObject(ctx, strings.TrimSuffix(string(k.Supervisor)+"/"+string(k.Child), "/"))
	auditProgram(ctx, cmd)
}

func (a adapter) authority() (auth.Authority, error) {
	b, err := optional[interface{ Authority() auth.Authority }](a.Backend)
	if err != nil {
		return nil, err
	}
	return b.Authority(), nil
}

func (a adapter) Permit(ctx context.Context) error {
	if b, ok := a.Backend.(interface{ Permit(context.Context) error }); ok {
		return b.Permit(ctx)
	}
	return nil // only the handler's own tokens apply
}

func (a adapter) PutCheckpoint(ctx context.Context, child sup.Ref, state []byte) error {
	b, err := optional[interface {
		PutCheckpoint(context.Context, sup.Ref, []byte) error
	}](a.Backend)
	if err != nil {
		return err
	}
	return b.PutCheckpoint(ctx, child, state)
}

func (a adapter) Connect(ctx context.Context, k sup.Key, name string, port int) (*node.Tunnel, error) {
	b, err := optional[interface {
		Connect(context.Context, sup.Key, string, int) (*node.Tunnel, error)
	}](a.Backend)
	if err != nil {
		return nil, err
	}
	return b.Connect(ctx, k, name, port)
}

func (a adapter) AddServer(ctx context.Context, name sup.NodeName) (sup.ServerInfo, error) {
	b, err := optional[interface {
		AddServer(context.Context, sup.NodeName) (sup.ServerInfo, error)
	}](a.Backend)
	if err != nil {
		return sup.ServerInfo{}, err
	}
	return b.AddServer(ctx, name)
}

func (a adapter) ReplaceServer(ctx context.Context, name sup.NodeName) (sup.ServerInfo, error) {
	b, err := optional[interface {
		ReplaceServer(context.Context, sup.NodeName) (sup.ServerInfo, error)
	}](a.Backend)
	if err != nil {
		return sup.ServerInfo{}, err
	}
	return b.ReplaceServer(ctx, name)
}

func (a adapter) RemoveServer(ctx context.Context, name sup.NodeName) error {
	b, err := optional[interface {
		RemoveServer(context.Context, sup.NodeName) error
	}](a.Backend)
	if err != nil {
		return err
	}
	return b.RemoveServer(ctx, name)
}
