package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

type serverList struct {
	Servers []sup.ServerInfo `json:"servers"`
}

type newServer struct {
	Name sup.NodeName `json:"name" minLength:"1" maxLength:"63" doc:"A running agent, or a node started with an empty data_dir."`
}

type oneServer struct {
	param.Writing
	Server sup.NodeName `path:"server" maxLength:"63"`
}

// joinsLater is shared by the descriptions of add and replace.
const joinsLater = " Returns when the server is a voter, or after `timeout` with `role` set to joining and the " +
	"reason in `why`; the promotion then continues in the background."

func (a *api) serverRoutes() {
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/servers", OperationID: "list-servers", Responses: refuses(asking),
		Summary: "List servers and their health", Tags: []string{"servers"},
		Description: "Returns the leader's view, or with consistency=stale this node's view, which needs no leader.",
	}, func(ctx context.Context, in *struct{ param.Reading }) (*read[serverList], error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QueryServers})
		return answered(ans, serverList{append([]sup.ServerInfo{}, ans.Servers...)}), err
	})
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/servers", OperationID: "add-server",
		Tags: []string{"servers"}, Metadata: map[string]any{needs: Admin},
		Responses: refuses(changing, sup.CodeNodeInUse, sup.CodeNodeUnreachable), Summary: "Promote an agent to a server",
		Description: "The node replicates the log, then becomes a voter once all other servers are up." + joinsLater,
	}, func(ctx context.Context, in *struct {
		param.Writing
		Body newServer
	}) (*struct{ Body sup.ServerInfo }, error) {
		return a.joinServer(ctx, in.Writing, "add-server", in.Body.Name, a.node.AddServer)
	})
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/servers/{server}/replace", OperationID: "replace-server",
		Tags: []string{"servers"}, Metadata: map[string]any{needs: Admin},
		Responses:   refuses(changing, sup.CodeNodeNotFound, sup.CodeNodeInUse, sup.CodeNodeUnreachable),
		Summary:     "Replace a server that lost its data",
		Description: "The server joins with a new Raft identity, and its previous identity is removed." + joinsLater,
	}, func(ctx context.Context, in *oneServer) (*struct{ Body sup.ServerInfo }, error) {
		return a.joinServer(ctx, in.Writing, "replace-server", in.Server, a.node.ReplaceServer)
	})
	register(a, huma.Operation{
		Method: http.MethodDelete, Path: "/v1/servers/{server}", OperationID: "remove-server",
		Tags: []string{"servers"}, Metadata: map[string]any{needs: Admin},
		Responses: refuses(changing, sup.CodeNodeNotFound, sup.CodeNodeInUse),
		Summary:   "Demote a server to an agent, or cancel its promotion",
		Description: "The node and its children keep running. Fails with node_in_use unless a majority of the " +
			"remaining servers are up and caught up. A leader transfers leadership first.",
		DefaultStatus: http.StatusNoContent,
	}, func(ctx context.Context, in *oneServer) (*struct{}, error) {
		return once(ctx, a, in.Writing, []any{"remove-server", in.Server}, func(ctx context.Context) (*struct{}, error) {
			return nil, a.node.RemoveServer(ctx, in.Server)
		})
	})
}

// joinServer runs an add or replace operation and responds with the server's state.
func (a *api) joinServer(ctx context.Context, w param.Writing, op string, name sup.NodeName,
	join func(context.Context, sup.NodeName) (sup.ServerInfo, error)) (*struct{ Body sup.ServerInfo }, error) {
	info, err := once(ctx, a, w, []any{op, name}, func(ctx context.Context) (sup.ServerInfo, error) { return join(ctx, name) })
	return &struct{ Body sup.ServerInfo }{info}, err
}
