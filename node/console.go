package node

import (
	"context"

	"github.com/supnode/supnode/internal/console"
	sup "github.com/supnode/supnode/supervisor"
)

// Console prepares the session of `supnode exec` with a command on any node. The program starts when
// the tunnel is served. Errors are *supervisor.Problem or the context's error.
//
// It exists for package admin: the request and the tunnel's protocol are internal.
func (n *Node) Console(ctx context.Context, k sup.Key, program console.ExecRequest) (*Tunnel, error) {
	by, _ := ctx.Value(askerKey{}).(string)
	c, err := n.commands.OpenConsole(ctx, k, program, by)
	if err != nil {
		return nil, err
	}
	return &Tunnel{n, c}, nil
}
