package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

type beginMaintenance struct {
	param.Writing
	Supervisor sup.Name `path:"sup"`
	Body       *sup.Maintenance
}

type maintenanceChange struct {
	Maintenance bool           `json:"maintenance" doc:"Whether the routes now show the notice."`
	Unconfirmed []sup.NodeName `json:"unconfirmed,omitempty" doc:"Nodes that are down, or have not confirmed the change in time."`
}

func (a *api) maintenanceRoutes() {
	path, tags := "/v1/supervisors/{sup}/maintenance", []string{"supervisors"}
	register(a, huma.Operation{
		Method: http.MethodPut, Path: path, OperationID: "begin-maintenance", Tags: tags,
		Summary: "Show a maintenance notice on the routes of a supervisor",
		Description: "Visitors get status 503, and their event streams and WebSockets end. The children keep running. The notice " +
			"outlasts applies, rollbacks and stops. Another call replaces the message and the allowed clients.",
		Responses: refuses(changing, sup.CodeSupervisorNotFound, sup.CodeOlderNodes, sup.CodeConflict),
	}, func(ctx context.Context, in *beginMaintenance) (*struct{ Body maintenanceChange }, error) {
		set := &fsm.SetMaintenance{Name: in.Supervisor}
		if in.Body != nil {
			set.Message, set.Allow = in.Body.Message, in.Body.Allow
		}
		return a.setMaintenance(ctx, set, in.IdempotencyKey)
	})
	register(a, huma.Operation{
		Method: http.MethodDelete, Path: path, OperationID: "end-maintenance", Tags: tags,
		Summary:   "Remove the maintenance notice of a supervisor",
		Responses: refuses(changing, sup.CodeSupervisorNotFound, sup.CodeOlderNodes),
	}, func(ctx context.Context, in *writeSupervisor) (*struct{ Body maintenanceChange }, error) {
		return a.setMaintenance(ctx, &fsm.SetMaintenance{Name: in.Supervisor, Off: true}, in.IdempotencyKey)
	})
}

func (a *api) setMaintenance(ctx context.Context, set *fsm.SetMaintenance, key string) (*struct{ Body maintenanceChange }, error) {
	done, err := a.node.Do(ctx, fsm.Command{SetMaintenance: set}, key)
	if err != nil {
		return nil, err
	}
	return &struct{ Body maintenanceChange }{maintenanceChange{!set.Off, done.Unconfirmed}}, nil
}
