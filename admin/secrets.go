package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/secret"
	sup "github.com/supnode/supnode/supervisor"
)

type secretList struct {
	Secrets []sup.SecretInfo `json:"secrets"`
	Next    string           `json:"next,omitempty" output:"none" doc:"Pass as after to get the next page. Omitted on the last page."`
}

type changeSecret struct {
	param.Writing
	param.OneName
}

type putSecret struct {
	param.Writing
	param.OneName
	Check   bool   `query:"check" doc:"Store nothing, and fail with conflict if the secret exists with another value."`
	RawBody []byte `contentType:"application/octet-stream"`
}

type generateSecret struct {
	param.Writing
	Supervisor sup.Name `path:"sup"`
	DryRun     bool     `query:"dry_run" doc:"Store nothing. For a new value, return SUP.0, a name that the dry run of an apply accepts."`
	Compare    string   `query:"compare" doc:"With dry_run, name the variables that differ from this env_secret, which was generated for the same supervisor."`
	RawBody    []byte   `contentType:"application/octet-stream"`
}

// secretRoutes registers the operations on secrets. None of them returns a value.
func (a *api) secretRoutes() {
	path, tags := "/v1/secrets/{name}", []string{"secrets"}
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/secrets", OperationID: "list-secrets", Summary: "List secrets and their users", Tags: tags,
		Responses: refuses(asking, sup.CodeOlderNodes),
	}, func(ctx context.Context, in *struct {
		param.Reading
		Limit int    `query:"limit" minimum:"1" maximum:"200" default:"200"`
		After string `query:"after" doc:"The next value from the previous page."`
	}) (*read[secretList], error) {
		q := backend.SecretsQuery("")
		q.Limit, q.After = in.Limit, in.After
		ans, err := a.read(ctx, in.Reading, q)
		return answered(ans, secretList{append([]sup.SecretInfo{}, ans.Secrets...), ans.Next}), err
	})
	register(a, huma.Operation{
		Method: http.MethodPut, Path: path, OperationID: "put-secret", Summary: "Create a secret or replace its value", Tags: tags,
		Description: fmt.Sprintf("The body is the value, 1 to %d bytes. Children get it at their next start. To restart them, "+
			"restart each of the returned supervisors with the option secret.", sup.MaxSecret),
		Responses: refuses(changing, sup.CodeConflict),
	}, func(ctx context.Context, in *putSecret) (*struct{ Body sup.SecretInfo }, error) {
		put := &fsm.PutSecret{Name: in.Name, DryRun: in.Check, Value: append([]byte{}, in.RawBody...)} // huma reuses the buffer
		return a.changeSecret(ctx, in.Writing, in.Name, fsm.Command{PutSecret: put})
	})
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/supervisors/{sup}/secrets", OperationID: "generate-secret",
		Summary: "Store a value as an immutable secret", Tags: tags,
		Description: "The body is the value. Returns the secret that was generated for the supervisor with this value, which is created " +
			"if necessary. The supervisor need not exist. The secret is deleted once it is an hour old and no revision names it.",
		Responses: refuses(changing, sup.CodeConflict),
	}, func(ctx context.Context, in *generateSecret) (*struct{ Body sup.SecretInfo }, error) {
		put := &fsm.PutSecret{Owner: in.Supervisor, DryRun: in.DryRun, Compare: in.Compare, Value: append([]byte{}, in.RawBody...)}
		return a.changeSecret(ctx, in.Writing, "", fsm.Command{PutSecret: put})
	})
	register(a, huma.Operation{
		Method: http.MethodPost, Path: path + "/revert", OperationID: "revert-secret", Summary: "Undo the last put of a secret", Tags: tags,
		Responses: refuses(changing, sup.CodeSecretNotFound, sup.CodeConflict),
	}, func(ctx context.Context, in *changeSecret) (*struct{ Body sup.SecretInfo }, error) {
		if err := a.mayRemoveValue(ctx, in.Name); err != nil {
			return nil, err
		}
		return a.changeSecret(ctx, in.Writing, in.Name, fsm.Command{RevertSecret: &fsm.RevertSecret{Name: in.Name}})
	})
	register(a, huma.Operation{
		Method: http.MethodPost, Path: path + "/rekey", OperationID: "rekey-secret",
		Summary: "Encrypt a secret with the newest key", Tags: tags,
		Description: "Encrypts the current and the previous value with the first key of secrets.key_file, which must be the same on every server.",
		Responses:   refuses(changing, sup.CodeSecretNotFound, sup.CodeConflict),
	}, func(ctx context.Context, in *changeSecret) (*struct{ Body sup.SecretInfo }, error) {
		return a.changeSecret(ctx, in.Writing, in.Name, fsm.Command{RekeySecret: &fsm.RekeySecret{Name: in.Name}})
	})
	register(a, huma.Operation{
		Method: http.MethodDelete, Path: path, OperationID: "delete-secret", Summary: "Delete a secret", Tags: tags,
		Description: "Fails with conflict while a running supervisor or a queued request names the secret.",
		Responses:   refuses(changing, sup.CodeSecretNotFound, sup.CodeConflict), DefaultStatus: http.StatusNoContent,
	}, func(ctx context.Context, in *changeSecret) (*struct{}, error) {
		err := a.mayRemoveValue(ctx, in.Name)
		if err == nil {
			_, err = a.node.Do(ctx, fsm.Command{DeleteSecret: &fsm.DeleteSecret{Name: in.Name}}, in.IdempotencyKey)
		}
		return nil, err
	})
}

// mayRemoveValue keeps an operator from ending or redirecting the backups and the notifications.
func (a *api) mayRemoveValue(ctx context.Context, name string) error {
	if secret.NeedsAdmin(name) && !a.hasRole(ctx, Admin) {
		return &sup.Problem{Code: sup.CodeForbidden, Detail: fmt.Sprintf("changing secret %q requires the admin role", name)}
	}
	return nil
}

// changeSecret submits a command and describes the secret afterwards, if it still can.
func (a *api) changeSecret(ctx context.Context, w param.Writing, name string, cmd fsm.Command) (*struct{ Body sup.SecretInfo }, error) {
	done, err := a.node.Do(ctx, cmd, w.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	info := sup.SecretInfo{Name: cmp.Or(name, done.Secret)}
	if now, ok := a.after(ctx, done, backend.SecretsQuery(info.Name)); ok {
		info = now.Secrets[0]
	}
	info.ChangedVariables, info.Unconfirmed = done.Variables, done.Unconfirmed
	return &struct{ Body sup.SecretInfo }{info}, nil
}
