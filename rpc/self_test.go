package rpc_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// Nothing listens at the advertised address, as the node itself finds behind NAT.
func TestNodeReachesItselfWithoutItsAdvertisedAddress(t *testing.T) {
	p := open(t, rpc.Config{Node: "n1", Advertise: machine.Addr()})
	echo(p)
	leads(p)
	p.OnSync(func(*rpc.SyncConn) {})
	p.OnMessages(func(*rpc.MessageConn) {})
	p.OnTunnel(func(sup.NodeName, string, net.Conn) {})
	layer, err := rpc.ServeRaft(p, rpc.Peers[string]{
		Own: "n1/new", Where: func(string) []string { return []string{p.Advertise()} }, Known: func(string) bool { return true },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer layer.Close()

	mustEcho(t, p, p)
	if _, err := p.DialSync(t.Context(), p.Advertise(), "n1"); err != nil {
		t.Error(err)
	}
	if _, err := p.DialMessages(t.Context(), p.Advertise(), "n1"); err != nil {
		t.Error(err)
	}
	if _, err := p.DialTunnel(t.Context(), p.Advertise(), "n1", "ticket"); err != nil {
		t.Error(err)
	}
	if _, err := layer.Dial("n1/new", time.Minute); err != nil {
		t.Error(err)
	}
	if _, err := layer.Dial("n1/old", time.Minute); err == nil || rpc.TurnedAway(err) {
		t.Errorf("the node's former disk was not dialed at its address: %v", err)
	}
}

func TestCallNamesakeReachesAnotherProcess(t *testing.T) {
	original, clone := open(t, rpc.Config{Node: "n1"}), open(t, rpc.Config{Node: "n1"})
	for name, p := range map[string]*rpc.Port{"original": original, "clone": clone} {
		p.Handle("who", func(context.Context, sup.NodeName, []byte) (any, error) { return name, nil })
	}
	var got string
	if err := clone.Call(t.Context(), original.Advertise(), "n1", "who", nil, &got); err != nil || got != "clone" {
		t.Errorf("Call reached %q: %v", got, err)
	}
	if err := clone.CallNamesake(t.Context(), original.Advertise(), "who", nil, &got); err != nil || got != "original" {
		t.Errorf("CallNamesake reached %q: %v", got, err)
	}
}
