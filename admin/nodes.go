package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

type nodeList struct {
	Nodes []sup.NodeInfo `json:"nodes"`
}

func (a *api) nodeRoutes() {
	a.outageRoutes()
	a.nodeRestartRoute()
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/nodes", OperationID: "list-nodes", Responses: refuses(asking),
		Summary: "List nodes", Tags: []string{"nodes"},
	}, func(ctx context.Context, in *struct{ param.Reading }) (*read[nodeList], error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QueryNodes})
		if err != nil {
			return nil, err
		}
		list := nodeList{Nodes: []sup.NodeInfo{}}
		for _, n := range ans.Nodes {
			list.Nodes = append(list.Nodes, nodeView(n))
		}
		return answered(ans, list), nil
	})
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/nodes/{node}", OperationID: "get-node",
		Responses: refuses(asking, sup.CodeNodeNotFound), Summary: "Get a node", Tags: []string{"nodes"},
	}, func(ctx context.Context, in *struct {
		param.Reading
		Node sup.NodeName `path:"node"`
	}) (*read[sup.NodeInfo], error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QueryNode, Node: in.Node})
		if err != nil {
			return nil, err
		}
		return answered(ans, nodeView(*ans.Node)), nil
	})
	for _, op := range []struct {
		name, summary, description string
		undo                       bool
	}{
		{"drain", "Drain a node", "Moves children to other nodes in batches and places no new ones on this node; GET " +
			"/v1/nodes/{node} shows progress. Temporary children and those that no other node accepts keep " +
			"running and are listed in `staying`. The drain survives node restarts.", false},
		{"undrain", "Undrain a node", "The node accepts children again. Use rebalance to move children back.", true},
	} {
		register(a, huma.Operation{
			Method: http.MethodPost, Path: "/v1/nodes/{node}/" + op.name, OperationID: op.name + "-node",
			Responses: refuses(changing, sup.CodeNodeNotFound), Summary: op.summary, Tags: []string{"nodes"},
			Description: op.description, DefaultStatus: http.StatusAccepted,
		}, func(ctx context.Context, in *changeNode) (*struct{ Body sup.NodeInfo }, error) {
			done, err := a.node.Do(ctx, fsm.Command{Drain: &fsm.Drain{Node: in.Node, Undo: op.undo}}, in.IdempotencyKey)
			if err != nil {
				return nil, err
			}
			info := sup.NodeInfo{Name: in.Node, Drained: !op.undo}
			if now, ok := a.after(ctx, done, backend.Query{Kind: backend.QueryNode, Node: in.Node}); ok {
				info = *now.Node
			}
			return &struct{ Body sup.NodeInfo }{nodeView(info)}, nil
		})
	}
	register(a, huma.Operation{
		Method: http.MethodDelete, Path: "/v1/nodes/{node}", OperationID: "remove-node",
		Responses: refuses(changing, sup.CodeNodeNotFound, sup.CodeNodeInUse),
		Summary:   "Remove an agent that is down or has left", Tags: []string{"nodes"},
		Description:   "Frees the node's name. Fails with node_in_use for servers, for nodes that are up or draining, and for nodes with volumes unless with_volumes is set.",
		DefaultStatus: http.StatusNoContent, Metadata: map[string]any{needs: Admin},
	}, func(ctx context.Context, in *struct {
		param.Writing
		Node        sup.NodeName `path:"node"`
		Revoke      bool         `query:"revoke" doc:"Revoke the node's certificates, even if the node is already removed."`
		WithVolumes bool         `query:"with_volumes" doc:"Remove the node even if it has the only current copy of a volume."`
	}) (*struct{}, error) {
		_, err := a.node.Do(ctx, fsm.Command{
			ForgetNode: &fsm.ForgetNode{Node: in.Node, Revoke: in.Revoke, WithVolumes: in.WithVolumes},
		}, in.IdempotencyKey)
		return nil, err
	})
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/rebalance", OperationID: "rebalance", Responses: refuses(changing),
		Summary: "Distribute children evenly across nodes", Tags: []string{"nodes"},
		Description: "Pinned children stay, local_first children return to their home node, and the rest are spread " +
			"evenly. The moves happen in batches after the response. Repeat the request if more than max " +
			"moves are needed.",
		DefaultStatus: http.StatusAccepted,
	}, a.rebalance)
}

type changeNode struct {
	param.Writing
	Node sup.NodeName `path:"node"`
}

type rebalance struct {
	param.Writing
	DryRun bool `query:"dry_run" doc:"Return the moves without making them."`
	Max    int  `query:"max" minimum:"1" maximum:"1000" default:"1000" doc:"Maximum number of moves."`
}

type moveList struct {
	Moves []sup.Move `json:"moves"`
}

func (a *api) rebalance(ctx context.Context, in *rebalance) (*struct{ Body moveList }, error) {
	if in.DryRun {
		ans, err := a.node.Read(ctx, backend.Query{Kind: backend.QueryRebalance, Limit: in.Max})
		return &struct{ Body moveList }{moveList{append([]sup.Move{}, ans.Moves...)}}, err
	}
	done, err := a.node.Do(ctx, fsm.Command{Rebalance: &fsm.Rebalance{Max: in.Max}}, in.IdempotencyKey)
	return &struct{ Body moveList }{moveList{append([]sup.Move{}, done.Moves...)}}, err
}

// nodeView replaces nil lists and maps with empty ones.
func nodeView(n sup.NodeInfo) sup.NodeInfo {
	if n.Tags == nil {
		n.Tags = map[string]string{}
	}
	if n.Behaviors == nil {
		n.Behaviors = []string{}
	}
	return n
}
