package access

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// A node sends the token of its client only to servers. It calls an agent as itself, which is enough
// for a server. If the agent refuses another agent, that one shows the token to a server, which tells
// the called agent to admit it.

const (
	// methodVouch asks a server to vouch for the caller's client at a node: sup.NodeName → nothing.
	methodVouch = "access.vouch"
	// methodAdmit tells a node that another has a client with a role: voucher → nothing.
	methodAdmit = "access.admit"

	// vouchedFor is how long a voucher lasts. It must cover one call.
	vouchedFor = 10 * time.Second
)

type voucher struct {
	Node sup.NodeName `cbor:"1,keyasint"`
	Role sup.Role     `cbor:"2,keyasint"`
}

func withoutClient(ctx context.Context) context.Context {
	return rpc.SameClient(ctx, context.Background())
}

// callForClient is the port's rpc.ClientInterceptor.
func (s *Service) callForClient(ctx context.Context, to sup.NodeName, call func(context.Context) error) error {
	if to == s.host.Peers.Name || s.host.IsServer(to) {
		return call(ctx)
	}
	err := call(withoutClient(ctx))
	if p, ok := errors.AsType[*sup.Problem](err); !ok || p.Code != sup.CodeForbidden {
		return err
	}
	for _, server := range s.host.Peers.Book.ByHealth() {
		if server.Name != to && s.host.Peers.Call(ctx, server, methodVouch, to, nil) == nil {
			return call(rpc.ForClient(ctx, rpc.Client{Role: rpc.ClientOf(ctx).Role}))
		}
	}
	return err
}

func (s *Service) authorizeVouch(ctx context.Context, from, _ sup.NodeName) error {
	client := rpc.CallerOf(ctx).Client
	if client == nil || client.Token == "" || !client.Role.Known() || s.host.Server() == nil {
		return fmt.Errorf("node %s is not a server, or the request has no token", s.host.Peers.Name)
	}
	if grant, _ := s.GrantOf(ctx); grant != nil { // a voucher has no scope
		return grant.Refuse("is limited to apps, so no server vouches for it")
	}
	return s.host.AuthorizeStrictly(ctx, from, client.Role)
}

func (s *Service) handleVouch(ctx context.Context, from, at sup.NodeName) (none struct{}, err error) {
	addr, err := s.host.NodeAddr(ctx, at)
	if err != nil {
		return none, err
	}
	return none, s.host.Peers.Port.Call(ctx, addr, at, methodAdmit, voucher{from, rpc.CallerOf(ctx).Client.Role}, nil)
}

func (s *Service) handleAdmit(_ context.Context, _ sup.NodeName, v voucher) (none struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.vouched, func(_ voucher, until time.Time) bool { return now.After(until) })
	s.vouched[v] = now.Add(vouchedFor)
	return none, nil
}

// IsVouchedFor reports whether a server has vouched for the client of a call, and that has the needed role.
func (s *Service) IsVouchedFor(ctx context.Context, from sup.NodeName, needs sup.Role) bool {
	client := rpc.CallerOf(ctx).Client
	if client == nil || client.Token != "" || !client.Role.Includes(needs) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.vouched[voucher{from, client.Role}])
}
