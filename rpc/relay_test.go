package rpc_test

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

// triangle returns three ports with TLS. The agent and the leader cannot dial each other.
func triangle(t *testing.T) (agent, relay, leader *rpc.Port) {
	return triangleWith(t, func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("link is down") })
}

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// triangleWith is like triangle, but the agent and the leader dial each other with direct.
func triangleWith(t *testing.T, direct dialFunc) (agent, relay, leader *rpc.Port) {
	ca := newCA(t)
	relay = open(t, rpc.Config{Node: "n2", TLS: issue(t, ca, "n2")})
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr != relay.Advertise() {
			return direct(ctx, network, addr)
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	agent = open(t, rpc.Config{Node: "a1", TLS: issue(t, ca, "a1"), Dial: dial})
	leader = open(t, rpc.Config{Node: "n1", TLS: issue(t, ca, "n1"), Dial: dial})
	addrs := map[sup.NodeName]string{"a1": agent.Advertise(), "n1": leader.Advertise(), "n2": relay.Advertise()}
	for _, p := range []*rpc.Port{agent, relay, leader} {
		echo(p)
		p.SetRelaying(rpc.Relaying{Addr: func(n sup.NodeName) string { return addrs[n] }, Allows: func(_, _ sup.NodeName) bool { return p == relay }})
	}
	leads(leader)
	leader.OnSync(func(s *rpc.SyncConn) {
		for _, err := s.RecvFromAgent(); err == nil; _, err = s.RecvFromAgent() {
			_ = s.SendToAgent(lease.ToAgent{Welcome: &lease.Welcome{Differs: string(s.Peer())}})
		}
	})
	return agent, relay, leader
}

var viaRelay = rpc.SyncOptions{Via: "n2"}

func TestRelayPreservesIdentityAndCarriesCalls(t *testing.T) {
	agent, _, leader := triangle(t)
	s, err := agent.DialSyncWith(t.Context(), "", "n1", viaRelay)
	if err != nil {
		t.Fatal(err)
	}
	_ = s.SendFromAgent(lease.FromAgent{})
	if f, err := s.RecvToAgent(); err != nil || f.Welcome.Differs != "a1" {
		t.Fatalf("the leader saw %+v, %v; want a1", f.Welcome, err)
	}
	mustEcho(t, agent, leader)
	mustEcho(t, leader, agent)
	s.Close()
	expect.Error(t, agent.Call(t.Context(), leader.Advertise(), "n1", "echo", "", nil), "link is down")
}

// tunnelBesideRelayedStream returns a tunnel from the leader to an agent that echoes.
func tunnelBesideRelayedStream(t *testing.T, agent, leader *rpc.Port) net.Conn {
	s, err := agent.DialSyncWith(t.Context(), "", "n1", viaRelay)
	expect.NoError(t, err)
	defer s.Close()
	expect.NoError(t, s.SendFromAgent(lease.FromAgent{}))
	_, err = s.RecvToAgent()
	expect.NoError(t, err)
	agent.OnTunnel(func(_ sup.NodeName, _ string, c net.Conn) { _, _ = io.Copy(c, c) })
	tunnel, err := leader.DialTunnel(t.Context(), agent.Advertise(), "a1", "ticket")
	expect.NoError(t, err)
	t.Cleanup(func() { tunnel.Close() })
	return tunnel
}

func pingTunnel(tunnel net.Conn) error {
	_, err := tunnel.Write([]byte{1})
	if err == nil {
		_, err = tunnel.Read(make([]byte, 1))
	}
	return err
}

func TestRelayRestartSparesTunnelWithWorkingLink(t *testing.T) {
	agent, relay, leader := triangleWith(t, new(net.Dialer).DialContext)
	leader.SetTiming(time.Minute, 5*time.Second) // so that the check passes on a busy machine
	tunnel := tunnelBesideRelayedStream(t, agent, leader)
	relay.Close()
	expect.NoError(t, pingTunnel(tunnel))
}

func TestRelayCarriesTunnelOverSilentLink(t *testing.T) {
	agent, _, leader := triangleWith(t, func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	expect.NoError(t, pingTunnel(tunnelBesideRelayedStream(t, agent, leader)))
}

func TestRelayedConnectionsAreAuthenticatedEndToEnd(t *testing.T) {
	agent, relay, leader := triangle(t)
	leader.SetRevoked(map[sup.NodeName]time.Time{"a1": time.Now()})
	_, err := agent.DialSyncWith(t.Context(), "", "n1", viaRelay)
	expect.Error(t, err, "a1 was revoked")

	relay.SetRelaying(rpc.Relaying{Addr: func(sup.NodeName) string { return relay.Advertise() }, Allows: func(_, _ sup.NodeName) bool { return true }})
	_, err = agent.DialSyncWith(t.Context(), "", "n1", viaRelay)
	expect.Error(t, err, "certificate is for n2, not n1")
}

func TestOnlyServersRelayAndOnlyToMembers(t *testing.T) {
	agent, relay, _ := triangle(t)
	_, err := agent.DialSyncWith(t.Context(), "", "unknown", viaRelay)
	expect.Error(t, err, "n2 does not relay")
	_, err = relay.DialSyncWith(t.Context(), "", "n1", rpc.SyncOptions{Via: "a1"})
	expect.Error(t, err, "a1 does not relay")
}

func TestRelayFailureIsNeverARefusedConnection(t *testing.T) {
	agent, relay, leader := triangle(t)
	for _, dead := range []*rpc.Port{leader, relay} {
		dead.Close()
		if _, err := agent.DialSyncWith(t.Context(), "", "n1", viaRelay); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("with %s closed: %v", dead.Node(), err)
		}
	}
}

func TestSyncHandshakeWaitsForElection(t *testing.T) {
	server, agent := open(t, rpc.Config{Node: "n1", HandshakeTimeout: time.Minute}), open(t, rpc.Config{Node: "a1"})
	server.OnSync(func(*rpc.SyncConn) {})
	server.SetLeader(func() (sup.NodeName, string, bool) {
		leads(server) // from the next check on
		return "", "", false
	})
	if _, err := agent.DialSyncWith(t.Context(), server.Advertise(), "n1", rpc.SyncOptions{Wait: time.Minute}); err != nil {
		t.Fatal(err)
	}
}

func TestRaftDialUsesStandbyConnectionsFirst(t *testing.T) {
	a, b := open(t, rpc.Config{Node: "n1"}), open(t, rpc.Config{Node: "n2"})
	known := true
	layer, err1 := rpc.RaftLayer[string](a, func(sup.NodeName) (string, bool) { return b.Advertise(), known })
	_, err2 := rpc.RaftLayer[string](b, func(sup.NodeName) (string, bool) { return a.Advertise(), true })
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	layer.Preconnect(t.Context(), []string{"n2"})
	layer.Preconnect(t.Context(), []string{"n2"})
	known = false // new connections fail from now on
	for i, want := range []bool{true, true, true, false} {
		if _, err := layer.Dial("n2", time.Second); (err == nil) != want {
			t.Errorf("dial %d: %v", i+1, err)
		}
	}
}
