package service

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// fakeNode has the server n2. Its tokens give every caller the operator role, and the leader's give none.
type fakeNode struct{ Node }

func (fakeNode) IsServer(name sup.NodeName) bool { return name == "n2" }

func (fakeNode) Authorize(_ context.Context, _ sup.NodeName, needs sup.Role) error {
	if !sup.RoleOperator.Includes(needs) {
		return errors.New("forbidden")
	}
	return nil
}

func (fakeNode) AuthorizeStrictly(context.Context, sup.NodeName, sup.Role) error {
	return errors.New("forbidden")
}

func openHost(t *testing.T, name sup.NodeName) *Host {
	t.Helper()
	port, err := rpc.Open(rpc.Config{Node: name, Listen: "127.0.0.1:0", Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { port.Close() })
	return &Host{Node: fakeNode{}, Peers: &peers.Client{Name: name, Port: port}}
}

// call calls a method with the name a1.
func call(ctx context.Context, from, to *Host, method string) error {
	return from.Peers.Port.Call(ctx, to.Peers.Port.Advertise(), to.Peers.Name, method, sup.NodeName("a1"), new(bool))
}

func accept(context.Context, sup.NodeName, sup.NodeName) (bool, error) { return true, nil }

func TestMethodWithoutAccessIsNotRegistered(t *testing.T) {
	h := openHost(t, "n1")
	for name, register := range map[string]func(){
		"Handle":         func() { Handle(h, "m", Access{}, accept) },
		"HandleLongPoll": func() { HandleLongPoll(h, "m", Access{}, accept) },
		"LeaderMethod":   NewLeaderMethod[int, int](h, "m", Access{}, nil).Serve,
		"another request": func() {
			Handle(h, "m", NamedNode(func(int) sup.NodeName { return "" }), accept)
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, "method m has no Access") || len(h.Methods()) > 0 {
					t.Errorf("got %s and the methods %v", got, h.Methods())
				}
			}()
			register()
		})
	}
}

func TestAccessIsCheckedBeforeTheHandler(t *testing.T) {
	h, server, agent := openHost(t, "n1"), openHost(t, "n2"), openHost(t, "a1")
	for _, c := range []struct {
		access        Access
		server, agent bool
	}{
		{AnyMember, true, true},
		{ServersOnly, true, false},
		{NamedNode(func(name sup.NodeName) sup.NodeName { return name }), false, true},
		{Role(sup.RoleOperator), true, true},
		{Role(sup.RoleAdmin), false, false},
		{StrictRole(sup.RoleOperator), false, false},
	} {
		var ran atomic.Bool
		Handle(h, c.access.String(), c.access, func(context.Context, sup.NodeName, sup.NodeName) (bool, error) {
			return ran.Swap(true), nil
		})
		for from, want := range map[*Host]bool{server: c.server, agent: c.agent} {
			err := call(t.Context(), from, h, c.access.String())
			if handled := ran.Swap(false); (err == nil) != want || handled != want {
				t.Errorf("%s: %s got %v, and the handler ran: %t", c.access, from.Peers.Name, err, handled)
			}
		}
	}
}

func TestHeldCallsWaitForTheRelease(t *testing.T) {
	h, agent := openHost(t, "n1"), openHost(t, "a1")
	Handle(h, "early", AnyMember, accept)
	release := h.HoldCalls()
	Handle(h, "held", AnyMember, accept)
	if err := call(t.Context(), agent, h, "early"); err != nil {
		t.Fatal(err)
	}
	brief, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := call(brief, agent, h, "held"); err == nil || peers.IsUnsupported(err) {
		t.Errorf("a held call got %v", err)
	}
	release()
	if err := call(t.Context(), agent, h, "held"); err != nil {
		t.Errorf("a call after the release got %v", err)
	}
}
