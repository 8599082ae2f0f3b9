package admin

import (
	"context"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// access describes a client's permissions.
type access struct {
	Role  Role   `json:"role" enum:"viewer,operator,admin" doc:"Each role includes the previous ones. x-supnode-role in /openapi.json gives the role that an operation requires."`
	Token string `json:"token,omitempty" output:"none" doc:"The token's name, if tokens are configured."`

	Scope      *auth.Scope `json:"scope,omitempty" doc:"Present if the token is limited to apps. The role then applies only to them."`
	Operations []string    `json:"operations,omitempty" output:"none" doc:"With scope, the IDs of the operations that the token may use, in place of x-supnode-role."`
	Locked     []auth.Lock `json:"locked,omitempty" doc:"With scope, the token's apps that it can only read."`
}

func (a *api) meRoutes() {
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/me", OperationID: "me", Responses: refuses(asking),
		Summary: "Get the client's role and scope", Tags: []string{"operations"},
	}, func(ctx context.Context, _ *struct{ param.Patience }) (*struct{ Body access }, error) {
		return &struct{ Body access }{a.accessOf(ctx)}, nil
	})
}

// accessOf returns the client's permissions. A node without tokens checks with the leader.
func (a *api) accessOf(ctx context.Context) access {
	if grant := grantOf(ctx); grant != nil {
		return a.limitedAccess(grant)
	}
	if who, ok := ctx.Value(grantKey{}).(*caller); ok {
		return access{Role: who.Role, Token: who.Name}
	}
	client := rpc.ClientOf(ctx)
	for i := len(sup.Roles) - 1; i > 0; i-- {
		if client == nil || a.node.Permit(rpc.ForClient(ctx, rpc.Client{Token: client.Token, Role: sup.Roles[i]})) == nil {
			return access{Role: sup.Roles[i]}
		}
	}
	return access{Role: Viewer}
}

func (a *api) limitedAccess(grant *auth.Grant) access {
	limited := access{Role: grant.Role, Token: grant.Token, Scope: &grant.Scope, Locked: a.node.Authority().Reach(grant).Locked}
	for pattern, to := range a.routes {
		if to.checkClass(grant, pattern) == nil {
			limited.Operations = append(limited.Operations, to.action)
		}
	}
	slices.Sort(limited.Operations)
	return limited
}
