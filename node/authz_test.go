package node

import (
	"testing"
	"time"

	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

type processWithTokens struct{ inplace.Process }

func (processWithTokens) Inherited() *inplace.Handover { return nil }
func (processWithTokens) RequiresTokens() bool         { return true }

func TestRestartedAgentRemembersTokensAndLease(t *testing.T) {
	t.Parallel()
	addrs := machine.Addrs(2)
	server := startAlone(t.Context(), t, addrs[0])
	server.Guard(func(string, sup.Role) *sup.Problem { return &sup.Problem{Code: sup.CodeForbidden} })
	cfg := Config{Name: "a1", DataDir: t.TempDir(), Servers: server.cfg.Servers, RPC: RPCConfig{Listen: addrs[1]}}
	cfg.HeartbeatInterval = 123 * time.Millisecond
	first, err := Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	await.True(t, "the agent saves what it learned", func() bool { return first.id.RequiresTokens() && first.id.HeartbeatInterval() > cfg.HeartbeatInterval })
	first.Close()
	server.Close()

	second, err := Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close()
	ctx := rpc.ForClient(WithLeaderTimeout(t.Context(), time.Millisecond), rpc.Client{Role: sup.RoleViewer})
	if second.Permit(ctx) == nil {
		t.Error("a client without a token is permitted while no leader is known")
	}
	if got, want := second.peers.Lease(), server.peers.Lease(); got != want {
		t.Errorf("the agent starts with the lease %+v instead of the cluster's %+v", got, want)
	}
}

func TestDaemonIsGuardedFromItsFirstHandshake(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a real node")
	}
	addr := machine.Addr()
	n, err := Start(inplace.NewContext(t.Context(), processWithTokens{}), Config{
		Name: "n1", DataDir: t.TempDir(), Servers: []Server{{Name: "n1", Addr: addr}}, RPC: RPCConfig{Listen: addr},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	judge := n.authorizer.Load()
	if judge == nil {
		t.Fatal("the node serves forwarded requests without an authorizer")
	}
	verdict := make(chan *sup.Problem, 1)
	go func() { verdict <- (*judge)("", sup.RoleAdmin) }()
	await.True(t, "the leader's handshake asks for tokens", n.router.LeaderGuarded)
	denied := &sup.Problem{Code: sup.CodeForbidden}
	n.Guard(func(string, sup.Role) *sup.Problem { return denied })
	if got := <-verdict; got != denied {
		t.Errorf("a request that arrived before Guard got %v", got)
	}
}
