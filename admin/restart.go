package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	sup "github.com/supnode/supnode/supervisor"
)

type nodeRestarter interface {
	StartRestart(context.Context, sup.NodeName) (sup.NodeInfo, error)
}

func (a *api) nodeRestartRoute() {
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/nodes/{node}/restart", OperationID: "restart-node", Tags: []string{"nodes"},
		Summary: "Restart a node in place",
		Description: "The node executes its installed binary and loads its config file. Commands keep running, and " +
			"actors move or restart. The response follows the checks; `restart` in GET /v1/nodes/{node} then shows " +
			"the progress. If `incarnation` changes, the node has lost its session and its commands.",
		Responses:     refuses(changing, sup.CodeNodeNotFound, sup.CodeRestartFailed, sup.CodeNodeUnreachable),
		DefaultStatus: http.StatusAccepted, Metadata: map[string]any{needs: Admin},
	}, func(ctx context.Context, in *changeNode) (*struct{ Body sup.NodeInfo }, error) {
		backend, err := capability[nodeRestarter](a)
		if err != nil {
			return nil, err
		}
		info, err := once(ctx, a, in.Writing, []any{"restart-node", in.Node}, func(ctx context.Context) (sup.NodeInfo, error) {
			return backend.StartRestart(ctx, in.Node)
		})
		if err != nil {
			return nil, err
		}
		return &struct{ Body sup.NodeInfo }{nodeView(info)}, nil
	})
}
