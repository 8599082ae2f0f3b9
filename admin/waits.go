package admin

import (
	"cmp"
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

type getWait struct {
	param.Reading
	Supervisor sup.Name `path:"sup"`
	Request    string   `query:"request" maxLength:"255" doc:"Idempotency-Key of a request to this supervisor or to one of its children. Default: the operation in progress."`
}

func (a *api) waitRoutes() {
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/supervisors/{sup}/waiting", OperationID: "get-wait", Tags: []string{"supervisors"},
		Summary:     "Show what a request waits for",
		Description: "Names the blocking child and the command that ends the wait. The result is empty if the request is not pending.",
		Responses:   refuses(asking, sup.CodeSupervisorNotFound, sup.CodeOlderNodes),
	}, func(ctx context.Context, in *getWait) (*read[sup.Wait], error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QuerySupervisor, Supervisor: in.Supervisor, Request: &in.Request})
		if err != nil {
			return nil, err
		}
		return answered(ans, *cmp.Or(ans.Wait, &sup.Wait{})), nil
	})
}
