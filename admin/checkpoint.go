package admin

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// octets is the media type of raw bytes.
const octets = "application/octet-stream"

type putCheckpoint struct {
	param.Writing
	param.OneChild
	RawBody []byte `contentType:"application/octet-stream"`
}

type deleteCheckpoint struct {
	param.Writing
	param.OneChild
}

type checkpoint struct {
	Status int
	Type   string `header:"Content-Type"`
	Body   []byte
}

// checkpointRoutes registers the checkpoint operations (S60).
func (a *api) checkpointRoutes() {
	path, tags := "/v1/supervisors/{sup}/children/{child}/checkpoint", []string{"children"}
	register(a, huma.Operation{
		Method: http.MethodGet, Path: path, OperationID: "get-checkpoint", Summary: "Get a child's checkpoint",
		Tags: tags, Metadata: map[string]any{needs: Operator, audited: auditAlways},
		Description: "Returns the bytes that the child saved; a Go behavior saves JSON. Returns 204 if there is no checkpoint.",
		Responses:   refuses(asking, sup.CodeSupervisorNotFound, sup.CodeChildNotFound),
	}, func(ctx context.Context, in *getChild) (*checkpoint, error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QueryCheckpoint, Supervisor: in.Supervisor, Child: in.Child})
		switch {
		case err != nil:
			return nil, err
		case ans.Checkpoint == nil:
			return &checkpoint{Status: http.StatusNoContent}, nil
		}
		return &checkpoint{Status: http.StatusOK, Type: octets, Body: ans.Checkpoint.State}, nil
	})
	a.huma.OpenAPI().Paths[path].Get.Responses["200"] = &huma.Response{Description: "OK", Content: binaryContent()}
	a.huma.OpenAPI().Paths[path].Get.Responses["204"] = &huma.Response{Description: "No checkpoint"}
	changes := refuses(changing, sup.CodeNotAnActor, sup.CodeSupervisorNotFound, sup.CodeChildNotFound)
	register(a, huma.Operation{
		Method: http.MethodPut, Path: path, OperationID: "put-checkpoint", Summary: "Replace a child's checkpoint",
		Tags: tags, DefaultStatus: http.StatusNoContent,
		Description: fmt.Sprintf("Stores the body, up to %d bytes, for the child's next start. A running child is not notified and "+
			"may overwrite it.", fsm.MaxCheckpoint), Responses: changes,
	}, func(ctx context.Context, in *putCheckpoint) (*struct{}, error) {
		return a.saveCheckpoint(ctx, in.Writing, in.OneChild, append([]byte{}, in.RawBody...))
	})
	a.huma.OpenAPI().Paths[path].Put.RequestBody.Required = false // an empty checkpoint is valid
	register(a, huma.Operation{
		Method: http.MethodDelete, Path: path, OperationID: "delete-checkpoint",
		Summary: "Delete a child's checkpoint", Tags: tags, DefaultStatus: http.StatusNoContent,
		Responses: changes,
	}, func(ctx context.Context, in *deleteCheckpoint) (*struct{}, error) {
		return a.saveCheckpoint(ctx, in.Writing, in.OneChild, nil)
	})
}

func (a *api) saveCheckpoint(ctx context.Context, w param.Writing, of param.OneChild, state []byte) (*struct{}, error) {
	return once(ctx, a, w, []any{"checkpoint", of, state}, func(ctx context.Context) (*struct{}, error) {
		return nil, a.node.PutCheckpoint(ctx, actor.RefTo(string(of.Supervisor), string(of.Child)), state)
	})
}

// readOctets buffers a raw body, ignoring its Content-Type.
func readOctets(w http.ResponseWriter, r *http.Request, held *reservation) *sup.Problem {
	if p := held.take(2 * fsm.MaxCheckpoint); p != nil {
		return p
	}
	var body []byte
	if r.Body != nil {
		var err error
		if body, err = io.ReadAll(io.LimitReader(r.Body, fsm.MaxCheckpoint+1)); err != nil {
			w.Header().Set("Connection", "close") // do not wait for the rest
			return invalidAt("body", "the body could not be read: %s", err)
		}
	}
	if len(body) > fsm.MaxCheckpoint {
		w.Header().Set("Connection", "close")
		return &sup.Problem{
			Code: sup.CodePayloadTooLarge, Bound: fsm.MaxCheckpoint,
			Detail: fmt.Sprintf("the body exceeds %d bytes", fsm.MaxCheckpoint),
		}
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.Header.Set("Content-Type", octets)
	return nil
}
