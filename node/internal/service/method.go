package service

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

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

// register is compiled for every pair of types, so it leaves all other work to serve.
func register[Q, A any](h *Host, m Method, handler Handler[Q, A]) {
	decode := func(body []byte) (any, error) {
		var q Q
		err := rpc.Decode(body, &q)
		return q, err
	}
	h.serve(m, reflect.TypeFor[Q](), decode, func(ctx context.Context, from sup.NodeName, q any) (any, error) {
		return handler(ctx, from, q.(Q))
	})
}

func (h *Host) serve(m Method, request reflect.Type, decode func([]byte) (any, error), handler Handler[any, any]) {
	if m.Access.check == nil || m.Access.request != nil && m.Access.request != request {
		panic(fmt.Sprintf("service: method %s has no Access for requests of type %s", m.Name, request))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.methods = append(h.methods, m)
	held, handle := h.held, h.Peers.Port.Handle
	if m.LongPoll {
		handle = h.Peers.Port.HandleLongPoll
	}
	handle(m.Name, func(ctx context.Context, from sup.NodeName, body []byte) (any, error) {
		q, err := decode(body)
		if err != nil {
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
