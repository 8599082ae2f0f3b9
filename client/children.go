package client

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/manifest/gospec"
	"github.com/supnode/supnode/supervisor"
)

func childPath(k supervisor.Key, rest ...string) []string {
	return append([]string{"supervisors", string(k.Supervisor), "children", string(k.Child)}, rest...)
}

type argsBody struct {
	Args []json.RawMessage `json:"args,omitempty"`
}

// StartChild implements [supervisor.Handle.StartChild].
func (c *Client) StartChild(ctx context.Context, n supervisor.Name, spec supervisor.ChildSpec) (supervisor.ChildID, error) {
	if errs := spec.WithDefaults().Validate(); len(errs) > 0 { // the API would take an empty spec for template args
		return "", supervisor.InvalidSpec(errs)
	}
	if err := gospec.CheckChild(&spec); err != nil {
		return "", err
	}
	info, err := fetch[supervisor.ChildInfo](ctx, c, post("supervisors", string(n), "children").with(explicitChild(spec)))
	return info.ID, err
}

// StartChildArgs implements [supervisor.Handle.StartChildArgs].
func (c *Client) StartChildArgs(ctx context.Context, n supervisor.Name, args []json.RawMessage) (supervisor.ChildID, error) {
	info, err := fetch[supervisor.ChildInfo](ctx, c, post("supervisors", string(n), "children").with(argsBody{args}))
	return info.ID, err
}

// GetOrStartChild implements [supervisor.Handle.GetOrStart].
func (c *Client) GetOrStartChild(ctx context.Context, k supervisor.Key, args []json.RawMessage) error {
	if reqctx.IdempotencyKey(ctx) == "" { // a read needs no operator role and no commit
		child, err := c.Child(ctx, k)
		if child.Status == supervisor.StatusRunning && endsWith(child.Args, args) || err != nil && httpclient.Passing(err) {
			return err
		}
	}
	r := post(childPath(k, "activate")...).with(argsBody{args})
	r.repeatable = true
	return c.do(ctx, r)
}

// endsWith reports whether a child has args as its last arguments. Otherwise it may have to take them.
func endsWith(all, args []json.RawMessage) bool {
	last := all[max(len(all)-len(args), 0):]
	return slices.EqualFunc(last, args, func(a, b json.RawMessage) bool { return bytes.Equal(a, b) })
}

// TerminateChild implements [supervisor.Handle.TerminateChild].
func (c *Client) TerminateChild(ctx context.Context, k supervisor.Key) error {
	return c.do(ctx, del(childPath(k)...).stopping(ctx))
}

// RestartChild implements [supervisor.Handle.RestartChild].
func (c *Client) RestartChild(ctx context.Context, k supervisor.Key) error {
	return c.do(ctx, post(childPath(k, "restart")...).stopping(ctx))
}

// StopChild implements [supervisor.Handle.StopChild].
func (c *Client) StopChild(ctx context.Context, k supervisor.Key) error {
	return c.do(ctx, post(childPath(k, "stop")...).stopping(ctx))
}

// SignalChild implements [supervisor.Handle.SignalChild].
func (c *Client) SignalChild(ctx context.Context, k supervisor.Key, signal string) error {
	return c.do(ctx, post(childPath(k, "signal")...).with(map[string]string{"signal": signal}))
}

// Children implements [supervisor.Handle.Children].
func (c *Client) Children(ctx context.Context, n supervisor.Name) ([]supervisor.ChildInfo, error) {
	return c.ChildrenWithStatus(ctx, n, "")
}

// ChildrenWithStatus lists the children that have a status, or all of them if status is empty.
// StatusEnded selects the most recently removed children.
func (c *Client) ChildrenWithStatus(ctx context.Context, n supervisor.Name, status supervisor.Status) ([]supervisor.ChildInfo, error) {
	return fetchAll[supervisor.ChildInfo](ctx, c, get("supervisors", string(n), "children").param("status", string(status)))
}

// ChildFilter selects children. An empty field matches all of them.
type ChildFilter struct {
	Supervisor supervisor.Name
	Node       supervisor.NodeName
	Status     supervisor.Status
}

// FindChildren lists the children in the cluster that match f.
func (c *Client) FindChildren(ctx context.Context, f ChildFilter) ([]supervisor.ChildInfo, error) {
	r := get("children")
	if f.Supervisor != "" {
		r = get("supervisors", string(f.Supervisor), "children")
	}
	return fetchAll[supervisor.ChildInfo](ctx, c, r.param("node", string(f.Node)).param("status", string(f.Status)))
}

// Child implements [supervisor.Handle.Child].
func (c *Client) Child(ctx context.Context, k supervisor.Key) (supervisor.ChildInfo, error) {
	return fetch[supervisor.ChildInfo](ctx, c, get(childPath(k)...))
}

// CountChildren implements [supervisor.Handle.CountChildren].
func (c *Client) CountChildren(ctx context.Context, n supervisor.Name) (supervisor.Counts, error) {
	return fetch[supervisor.Counts](ctx, c, get("supervisors", string(n), "count"))
}

// Checkpoint returns a child's checkpoint, if it has one. It does not activate a passive child.
func (c *Client) Checkpoint(ctx context.Context, child supervisor.Ref) (state []byte, found bool, err error) {
	answer, err := c.send(ctx, get(childPath(supervisor.KeyOf(child.Key()), "checkpoint")...))
	if err != nil || answer.Status == http.StatusNoContent {
		return nil, false, err
	}
	return answer.Body, true, nil
}

// PutCheckpoint replaces a child's checkpoint, or deletes it if state is nil.
func (c *Client) PutCheckpoint(ctx context.Context, child supervisor.Ref, state []byte) error {
	path := childPath(supervisor.KeyOf(child.Key()), "checkpoint")
	if state == nil {
		return c.do(ctx, del(path...))
	}
	return c.do(ctx, put(path...).with(state))
}

// Named returns the child that holds a global name, or a *supervisor.NameNotFoundError.
func (c *Client) Named(ctx context.Context, name string) (supervisor.Ref, error) {
	info, err := fetch[supervisor.NameInfo](ctx, c, get("names", name))
	if err != nil {
		return supervisor.Ref{}, err
	}
	return c.Ref(info.Supervisor, info.Child), nil
}

// Names lists all global names in sorted order.
func (c *Client) Names(ctx context.Context) ([]supervisor.NameInfo, error) {
	return fetchAll[supervisor.NameInfo](ctx, c, get("names"))
}

// PutName gives a child a global name, or returns a *supervisor.NameTakenError.
func (c *Client) PutName(ctx context.Context, name string, child supervisor.Ref) error {
	return c.do(ctx, put("names", name).with(child.Key()))
}

// DeleteName releases a global name.
func (c *Client) DeleteName(ctx context.Context, name string) error {
	return c.do(ctx, del("names", name))
}
