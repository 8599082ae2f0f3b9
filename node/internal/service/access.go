package service

import (
	"context"
	"fmt"
	"reflect"

	sup "github.com/supnode/supnode/supervisor"
)

// Access says who may call a method. The RPC port has already authenticated the caller as a node of this
// cluster. Calls that a node makes to itself through LeaderMethod are not checked.
type Access struct {
	rule    string
	request reflect.Type // nil if check ignores the request
	check   func(ctx context.Context, h *Host, from sup.NodeName, request any) error
}

// String describes the rule.
func (a Access) String() string { return a.rule }

// AnyMember admits every node of the cluster, whatever the role of its client.
var AnyMember = Access{rule: "any member", check: func(context.Context, *Host, sup.NodeName, any) error { return nil }}

// ServersOnly admits the nodes that the called node knows as servers.
var ServersOnly = Access{rule: "servers only", check: func(_ context.Context, h *Host, from sup.NodeName, _ any) error {
	return h.RequireServer(from)
}}

// RequireServer is the check of ServersOnly.
func (h *Host) RequireServer(from sup.NodeName) error {
	if !h.IsServer(from) {
		return fmt.Errorf("node %s is not a server known to node %s", from, h.Peers.Name)
	}
	return nil
}

// Role admits a caller whose client has a role. A call without a client has the role of its node: admin
// for a server, and rpc.agents for an agent. A node without tokens admits every caller.
func Role(needs sup.Role) Access {
	return Access{rule: "role " + string(needs), check: func(ctx context.Context, h *Host, from sup.NodeName, _ any) error {
		return h.Authorize(ctx, from, needs)
	}}
}

// StrictRole is like Role, but a node without tokens asks the leader if the leader has any. It suits the
// methods that expose data or run programs without passing through the leader.
func StrictRole(needs sup.Role) Access {
	return Access{rule: "role " + string(needs) + ", strictly", check: func(ctx context.Context, h *Host, from sup.NodeName, _ any) error {
		return h.AuthorizeStrictly(ctx, from, needs)
	}}
}

// NamedNode admits only the node that the request names.
func NamedNode[Q any](named func(Q) sup.NodeName) Access {
	return Custom("the named node only", func(_ context.Context, from sup.NodeName, q Q) error {
		if name := named(q); name != from {
			return fmt.Errorf("node %s made a request on behalf of node %s", from, name)
		}
		return nil
	})
}

// Custom is for a rule that depends on the request. rule describes check for the table of methods.
func Custom[Q any](rule string, check func(ctx context.Context, from sup.NodeName, q Q) error) Access {
	return Access{rule, reflect.TypeFor[Q](), func(ctx context.Context, _ *Host, from sup.NodeName, q any) error {
		return check(ctx, from, q.(Q))
	}}
}
