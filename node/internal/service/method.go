package service

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Method describes a method that a node serves to other nodes.
type Method struct {
	Name   string
	Access Access
	// AtLeader means that only the leader answers. Other nodes redirect the call.
	AtLeader bool
	// LongPoll means that every node may wait in the method; see rpc.Port.HandleLongPoll.
	LongPoll bool
}

// Handler answers a call that has passed its Access. It must return promptly once ctx is done.
type Handler[Q, A any] = func(ctx context.Context, from sup.NodeName, request Q) (A, error)

// Handle registers a method of this node. It panics if access is zero or expects another request.
func Handle[Q, A any](h *Host, name string, access Access, handler Handler[Q, A]) {
	register(h, Method{Name: name, Access: access}, handler)
}

// HandleLongPoll is like Handle for a method in which every node may wait.
func HandleLongPoll[Q, A any](h *Host, name string, access Access, handler Handler[Q, A]) {
	register(h, Method{Name: name, Access: access, LongPoll: true}, handler)
}

func register[Q, A any](h *Host, m Method, handler Handler[Q, A]) {
	if m.Access.check == nil || m.Access.request != nil && m.Access.request != reflect.TypeFor[Q]() {
		panic(fmt.Sprintf("service: method %s has no Access for requests of type %s", m.Name, reflect.TypeFor[Q]()))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.methods = append(h.methods, m)
	held, handle := h.held, h.Peers.Port.Handle
	if m.LongPoll {
		handle = h.Peers.Port.HandleLongPoll
	}
	handle(m.Name, func(ctx context.Context, from sup.NodeName, body []byte) (any, error) {
		var q Q
		if err := rpc.Decode(body, &q); err != nil {
			return nil, err
		}
		if held != nil {
			select {
			case <-held:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		if err := m.Access.check(ctx, h, from, q); err != nil {
			return nil, err
		}
		return handler(ctx, from, q)
	})
}

// HoldCalls makes the methods that are registered from now on wait until release is called. Registering
// them later instead would make the node look like an older release, which lacks them.
func (h *Host) HoldCalls() (release func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	held := make(chan struct{})
	h.held = held
	return func() { close(held) }
}

// Methods returns the registered methods, sorted by name.
func (h *Host) Methods() []Method {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.SortedFunc(slices.Values(h.methods), func(a, b Method) int { return cmp.Compare(a.Name, b.Name) })
}

// LeaderMethod is a call to the leader, which may be the local node. A call may be repeated after a change
// of leader, so its handler must be idempotent.
type LeaderMethod[Q, A any] struct {
	host    *Host
	method  Method
	handler func(context.Context, Server, Q) (A, error)
	since   feature.Feature
	subject string
}

// NewLeaderMethod returns a method whose handler runs on the leader. Other nodes can call it after Serve.
func NewLeaderMethod[Q, A any](h *Host, name string, access Access, handler func(context.Context, Server, Q) (A, error)) *LeaderMethod[Q, A] {
	return &LeaderMethod[Q, A]{host: h, method: Method{Name: name, Access: access, AtLeader: true}, handler: handler}
}

// Since makes a call fail at once, with older_nodes, if the leader is too old to have the method. subject
// names the feature in that error.
func (m *LeaderMethod[Q, A]) Since(f feature.Feature, subject string) *LeaderMethod[Q, A] {
	m.since, m.subject = f, subject
	return m
}

// Serve registers the method. Agents must register it too, because they may become servers.
func (m *LeaderMethod[Q, A]) Serve() {
	register(m.host, m.method, func(ctx context.Context, _ sup.NodeName, q Q) (A, error) {
		return m.CallAt(ctx, routing.Target{Local: true}, q)
	})
}

// Call calls the leader, retrying across leader changes. Only a *supervisor.Problem from the handler ends
// the retries early.
func (m *LeaderMethod[Q, A]) Call(ctx context.Context, q Q) (a A, err error) {
	err = m.host.Router.AtLeader(ctx, func(ctx context.Context, at routing.Target) error {
		a, err = m.CallAt(ctx, at, q)
		if m.subject != "" && peers.IsUnsupported(err) && !m.since.In(m.host.Version()) {
			return &sup.Problem{Code: sup.CodeOlderNodes, Node: at.Name, Detail: fmt.Sprintf(
				"the leader %s does not support %s: install this version of supnode on every node, run `supnode cluster upgrade`, then retry", at.Name, m.subject)}
		}
		return err
	})
	return a, err
}

// Poll is like Call for a call that every node repeats. It does not search for a leader, because the
// searches of all agents would slow down an election.
func (m *LeaderMethod[Q, A]) Poll(ctx context.Context, q Q) (none A, err error) {
	if err := m.host.Life.Sleep(ctx, m.host.Peers.BackgroundPause()); err != nil {
		return none, err
	}
	if m.host.Router.LeaderName() == "" {
		return none, m.host.Router.NotLeader()
	}
	return m.Call(ctx, q)
}

// CallAt makes one attempt, for a caller that uses routing.Router.AtLeader itself.
func (m *LeaderMethod[Q, A]) CallAt(ctx context.Context, at routing.Target, q Q) (a A, err error) {
	if at.Local {
		s := m.host.Server()
		if s == nil || !s.IsLeader() {
			return a, m.host.Router.NotLeader()
		}
		if client := rpc.ClientOf(ctx); client != nil {
			if err := m.host.Reauthorize(client); err != nil {
				return a, err
			}
		}
		return m.handler(ctx, s, q)
	}
	var reply A // declared here so that a local call does not allocate it
	err = m.host.Peers.Port.Call(ctx, at.Addr, at.Name, m.method.Name, q, &reply)
	return reply, err
}
