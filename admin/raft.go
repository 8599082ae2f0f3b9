package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	sup "github.com/supnode/supnode/supervisor"
)

type transferLeadership struct {
	param.Writing
	To sup.NodeName `query:"to" maxLength:"63" doc:"The new leader. Defaults to any up-to-date server."`
}

type transferred struct {
	Leader sup.NodeName `json:"leader" doc:"The current leader."`
}

func (a *api) raftRoutes() {
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/raft/transfer-leadership", OperationID: "transfer-leadership", Tags: []string{"nodes"},
		Responses: refuses(changing, sup.CodeNodeNotFound, sup.CodeNodeUnreachable), Summary: "Transfer leadership",
		Description: "Returns when another server is the leader, or immediately if the named server already is. " +
			"Children are not affected.",
		Metadata: map[string]any{needs: Admin},
	}, func(ctx context.Context, in *transferLeadership) (*struct{ Body transferred }, error) {
		leader, err := once(ctx, a, in.Writing, []any{"transfer-leadership", in.To}, func(ctx context.Context) (sup.NodeName, error) {
			return a.node.TransferLeadership(ctx, in.To)
		})
		return &struct{ Body transferred }{transferred{leader}}, err
	})
}
