package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/textutil"
	sup "github.com/supnode/supnode/supervisor"
)

func (a *api) outageRoutes() {
	submit := func(ctx context.Context, in param.Writing, cmd fsm.Command) (*struct{}, error) {
		_, err := a.node.Do(ctx, cmd, in.IdempotencyKey)
		return nil, err
	}
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/nodes/{node}/release", OperationID: "release-node", Tags: []string{"nodes"},
		Summary: "Declare a down node's commands dead",
		Description: "Lets the node's disconnected children restart elsewhere, completes their pending stops and " +
			"forgets its orphans. Commands that are in fact running stay alive, as duplicates, until the node " +
			"reconnects. Fails with node_in_use if the node is up or draining.",
		Responses:     refuses(changing, sup.CodeNodeNotFound, sup.CodeNodeInUse),
		DefaultStatus: http.StatusNoContent, Metadata: map[string]any{needs: Admin},
	}, func(ctx context.Context, in *changeNode) (*struct{}, error) {
		return submit(ctx, in.Writing, fsm.Command{ReleaseNode: &fsm.ReleaseNode{Node: in.Node}})
	})
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/cluster/shutdown", OperationID: "shutdown-cluster", Tags: []string{"cluster"},
		Summary: "Stop all children before a planned outage",
		Description: "Children stop gracefully, in stop order, after the response. A node has the status `left` once " +
			"its children have stopped. It keeps serving the API, and runs children again after its process restarts.",
		Responses:     refuses(changing),
		DefaultStatus: http.StatusNoContent, Metadata: map[string]any{needs: Admin},
	}, func(ctx context.Context, in *struct{ param.Writing }) (*struct{}, error) {
		return submit(ctx, in.Writing, fsm.Command{ShutdownCluster: &fsm.ShutdownCluster{}})
	})
}

// terminateResponse and stopResponse tell the client where a stopped child may still have a copy.
type (
	terminateResponse struct {
		Orphans string `header:"Supnode-Orphans" doc:"Nodes that may still run a copy given up after replace_after."`
	}
	stopResponse[T any] struct {
		Orphans string `header:"Supnode-Orphans" doc:"Nodes that may still run a copy given up after replace_after."`
		Body    T
	}
)

func orphanNodes(o fsm.Outcome) string {
	return textutil.Join(o.OrphanNodes, ", ")
}
