package node

import (
	"errors"
	"testing"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestNodeWithoutTokensGuardsItsVolumesAndConsoles(t *testing.T) {
	t.Parallel()
	addrs := machine.Addrs(2)
	server := startAlone(t.Context(), t, addrs[0])
	server.backend().Guard(func(token string, needs sup.Role) *sup.Problem {
		if !sup.Role(token).Includes(needs) {
			return &sup.Problem{Code: sup.CodeForbidden}
		}
		return nil
	})
	agent, err := Start(t.Context(), Config{Name: "a1", DataDir: t.TempDir(), Servers: server.cfg.Servers, RPC: RPCConfig{Listen: addrs[1]},
		Exec: ExecConfig{Enabled: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()
	await.True(t, "the agent learns that the leader requires tokens", agent.router.LeaderGuarded)

	const permitted = sup.CodeInvalidSpec // the request names no volume
	for name, c := range map[string]struct {
		from  *Node
		token sup.Role
		want  sup.Code
	}{
		"an agent":    {agent, "", sup.CodeForbidden},
		"an operator": {agent, sup.RoleOperator, sup.CodeForbidden},
		"an admin":    {agent, sup.RoleAdmin, permitted},
		"a server":    {server, "", permitted},
	} {
		ctx := t.Context()
		if c.token != "" {
			ctx = rpc.ForClient(ctx, rpc.Client{Token: string(c.token), Role: c.token})
		}
		err := c.from.port.Call(ctx, addrs[1], "a1", "volume.copy", struct{}{}, new(string))
		if p, ok := errors.AsType[*sup.Problem](err); !ok || p.Code != c.want {
			t.Errorf("%s got %v, want %s", name, err, c.want)
		}
		err = c.from.port.Call(ctx, addrs[1], "a1", "exec", struct{}{}, new(string))
		if p, ok := errors.AsType[*sup.Problem](err); !ok || (p.Code == sup.CodeForbidden) != (name == "an agent") {
			t.Errorf("%s asked for a console and got %v", name, err)
		}
	}
}
