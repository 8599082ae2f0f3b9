package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	sup "github.com/supnode/supnode/supervisor"
)

type manifestSource struct {
	Source string `json:"source" doc:"One manifest as YAML or JSON."`
}

type parsedManifest struct {
	Name sup.Name `json:"name" doc:"The supervisor's name."`
	JSON string   `json:"json" output:"none" doc:"The manifest as JSON text, for PUT /v1/supervisors/{sup}."`
	YAML string   `json:"yaml" output:"none" doc:"The manifest as YAML text, without comments."`
}

func (a *api) yamlRoutes() {
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/manifests/parse", OperationID: "parse-manifest", Tags: []string{"supervisors"},
		Summary:     "Validate a manifest and convert it between YAML and JSON",
		Description: "Uses the same parser as `supnode apply` and changes nothing. Error messages start with the line and column.",
		Metadata:    map[string]any{needs: Viewer}, Responses: refuses(asking),
	}, func(ctx context.Context, in *struct{ Body manifestSource }) (*struct{ Body parsedManifest }, error) {
		parsed, err := a.parseManifest(ctx, in.Body.Source)
		if wrong, ok := errors.AsType[yamlfile.Errors](err); ok {
			fields := make([]sup.FieldError, len(wrong))
			for i, e := range wrong {
				fields[i] = sup.FieldError{Location: "source", Message: fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Message)}
			}
			err = sup.InvalidSpec(fields)
		}
		return &struct{ Body parsedManifest }{parsed}, err
	})
}

func (a *api) parseManifest(ctx context.Context, source string) (parsed parsedManifest, err error) {
	if held := ctx.Value(reservationKey{}).(*reservation); !held.validating { // aliases can make a small source large
		if p := held.beginValidation(ctx); p != nil {
			return parsed, p
		}
	}
	defer endValidation(ctx)
	file, err := yamlfile.Parse("manifest", []byte(source))
	if err != nil {
		return parsed, err
	}
	text := file.JSON()
	if len(text) > httpclient.MaxBody {
		return parsed, &sup.Problem{
			Code: sup.CodePayloadTooLarge, Bound: httpclient.MaxBody,
			Detail: fmt.Sprintf("the manifest exceeds %d bytes as JSON", httpclient.MaxBody),
		}
	}
	spec, fields := parseManifest(text)
	if spec.Name == "" && len(fields) == 0 {
		fields = []sup.FieldError{{Location: "name", Message: "this field is required"}}
	}
	if len(fields) > 0 {
		wrong := file.Locate("", fields)
		for _, e := range wrong {
			if file.Has(e.Field) { // the response has no excerpt to show the field
				e.Message = e.Field + ": " + e.Message
			}
		}
		return parsed, wrong
	}
	yaml, err := yamlfile.FromJSON(text)
	return parsedManifest{Name: spec.Name, JSON: string(text), YAML: string(yaml)}, err
}
