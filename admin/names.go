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

type nameList struct {
	Names []sup.NameInfo `json:"names"`
	Next  string         `json:"next" output:"none" doc:"Pass as after to get the next page. Empty on the last page."`
}

type putName struct {
	param.Writing
	param.OneName
	Body struct {
		Supervisor sup.Name    `json:"supervisor" minLength:"1" doc:"The supervisor of the child to name."`
		Child      sup.ChildID `json:"child" minLength:"1"`
	}
}

type deleteName struct {
	param.Writing
	param.OneName
}

// nameRoutes registers the operations on global names (S43).
func (a *api) nameRoutes() {
	path, tags := "/v1/names/{name}", []string{"names"}
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/names", OperationID: "list-names",
		Responses: refuses(asking), Summary: "List global names", Tags: tags,
	}, func(ctx context.Context, in *struct {
		param.Reading
		Limit int    `query:"limit" minimum:"1" maximum:"1000" default:"1000"`
		After string `query:"after" doc:"The next value from the previous page."`
	}) (*read[nameList], error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QueryNames, Limit: in.Limit, After: in.After})
		return answered(ans, nameList{append([]sup.NameInfo{}, ans.Names...), ans.Next}), err
	})
	register(a, huma.Operation{
		Method: http.MethodGet, Path: path, OperationID: "get-name", Responses: refuses(asking, sup.CodeNameNotFound),
		Summary: "Resolve a global name", Tags: tags,
	}, func(ctx context.Context, in *struct {
		param.Reading
		param.OneName
	}) (*read[sup.NameInfo], error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QueryNames, Name: in.Name})
		if err != nil {
			return nil, err
		}
		return answered(ans, ans.Names[0]), nil
	})
	register(a, huma.Operation{
		Method: http.MethodPut, Path: path, OperationID: "put-name", Summary: "Register a global name", Tags: tags,
		Responses: refuses(changing, sup.CodeNameTaken, stopped, sup.CodeSupervisorNotFound, sup.CodeChildNotFound),
		Description: "Fails with name_taken if another child has the name. The name is removed with the child, or by " +
			"applying a manifest that omits it.",
	}, func(ctx context.Context, in *putName) (*struct{ Body sup.NameInfo }, error) {
		done, err := a.setName(ctx, in.Writing, fsm.SetName{
			Name: in.Name, Key: sup.Key{Supervisor: in.Body.Supervisor, Child: in.Body.Child},
		})
		if err != nil {
			return nil, err
		}
		is := sup.NameInfo{Name: in.Name, Supervisor: in.Body.Supervisor, Child: in.Body.Child}
		if now, ok := a.after(ctx, done, backend.Query{Kind: backend.QueryNames, Name: in.Name}); ok {
			is = now.Names[0]
		}
		return &struct{ Body sup.NameInfo }{is}, nil
	})
	register(a, huma.Operation{
		Method: http.MethodDelete, Path: path, OperationID: "delete-name", Summary: "Unregister a global name",
		Tags: tags, DefaultStatus: http.StatusNoContent,
		Responses: refuses(changing, sup.CodeNameNotFound),
	}, func(ctx context.Context, in *deleteName) (*struct{}, error) {
		_, err := a.setName(ctx, in.Writing, fsm.SetName{Name: in.Name})
		return nil, err
	})
}

// namedMessageRoutes registers the routes that send messages by global name.
func (a *api) namedMessageRoutes() {
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/names/{name}/call", OperationID: "call-name",
		Summary: "Call an actor by name", Tags: []string{"messages"},
		Metadata:    map[string]any{audited: auditTokens},
		Responses:   refuses(delivering, stopped, sup.CodeCallTimeout, sup.CodeNameNotFound),
		Description: "Resolves the name, then calls that child.",
	}, func(ctx context.Context, in *struct {
		param.Writing
		param.OneName
		param.Traced
		Body callMessage
	}) (*struct{ Body reply }, error) {
		who, err := a.named(ctx, in.Name)
		if err != nil {
			return nil, err
		}
		return a.call(ctx, &call{in.Writing, who, in.Traced, in.Body})
	})
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/names/{name}/cast", OperationID: "cast-to-name",
		Summary: "Cast to an actor by name", Tags: []string{"messages"},
		Metadata:    map[string]any{audited: auditTokens},
		Responses:   refuses(delivering, stopped, sup.CodeNameNotFound),
		Description: "Resolves the name, then casts to that child.", DefaultStatus: http.StatusAccepted,
	}, func(ctx context.Context, in *struct {
		param.Writing
		param.OneName
		param.Traced
		Body castMessage
	}) (*struct{}, error) {
		who, err := a.named(ctx, in.Name)
		if err != nil {
			return nil, err
		}
		return a.cast(ctx, &cast{in.Writing, who, in.Traced, in.Body})
	})
}

// named resolves a global name to its child.
func (a *api) named(ctx context.Context, name string) (param.OneChild, error) {
	ans, err := a.read(ctx, param.Reading{}, backend.Query{Kind: backend.QueryNames, Name: name})
	if err != nil {
		return param.OneChild{}, err
	}
	return param.OneChild{Supervisor: ans.Names[0].Supervisor, Child: ans.Names[0].Child}, nil
}

func (a *api) setName(ctx context.Context, w param.Writing, c fsm.SetName) (fsm.Outcome, error) {
	return a.node.Do(ctx, fsm.Command{SetName: &c}, w.IdempotencyKey)
}
