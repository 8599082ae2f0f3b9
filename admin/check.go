package admin

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxFieldErrors bounds the validation errors collected: one more than sup.InvalidSpec reports.
	maxFieldErrors = 101
	// largeBody is the size in bytes from which bodies are validated one at a time.
	largeBody = 64 << 10
)

// checkBody validates a body against the operation's schema, stopping after maxFieldErrors errors.
func (to route) checkBody(ctx context.Context, body []byte, held *reservation) *sup.Problem {
	if len(body) == 0 {
		return nil // huma reports the missing body
	}
	if len(body) >= largeBody {
		if p := held.beginValidation(ctx); p != nil {
			return p
		}
	}
	return to.validate(body)
}

func (to route) validate(body []byte) *sup.Problem {
	v, err := parse(body)
	if err != nil {
		return invalid(fieldError(&huma.ErrorDetail{Location: "body", Message: err.Error()}))
	}
	var wrong []sup.FieldError
	for _, err := range to.wrong(v) {
		if d, ok := err.(*huma.ErrorDetail); ok {
			wrong = append(wrong, fieldError(d))
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	var t reflect.Type
	if to.schema.Ref != "" {
		t = to.schemas.TypeFromRef(to.schema.Ref)
	}
	root, isSpec := map[reflect.Type]string{reflect.TypeFor[sup.Spec](): ofSupervisor, reflect.TypeFor[sup.ChildSpec](): ofChild}[t]
	if !isSpec {
		return invalid(withHints(v, otherRequest, wrong)...)
	}
	complete := len(wrong) < maxFieldErrors
	wrong = withoutMisspelled(withHints(v, root, wrong), root)
	if complete {
		wrong = append(wrong, rest(v, root, wholeValues(wrong))...)
	}
	return invalid(wrong...)
}

// rest runs semantic validation on a spec without its schema violations, so that the client learns
// all errors at once.
func rest(body any, root string, known []sup.FieldError) (more []sup.FieldError) {
	for _, e := range known {
		remove(body, e.Location)
	}
	t := reflect.TypeFor[sup.Spec]()
	if root == ofChild {
		t = reflect.TypeFor[sup.ChildSpec]()
	}
	data, _ := json.Marshal(body)
	var undecoded []sup.FieldError
	if m := findTypeError(data, t, "", 0); m != nil { // only one, because the search is slow
		undecoded = withHints(body, root, []sup.FieldError{{Location: m.at, Message: m.why}})
		remove(body, m.at)
		data, _ = json.Marshal(body)
	}
	undecoded = withoutKnown(undecoded, known)
	known = slices.Concat(known, undecoded)
	var spec sup.Spec
	var child sup.ChildSpec
	if root == ofSupervisor && json.Unmarshal(data, &spec) == nil {
		more = explained(spec, spec.WithDefaults().Validate(), known...)
	} else if root == ofChild && json.Unmarshal(data, &child) == nil {
		_, _, err := toStart("", child)
		if p, ok := errors.AsType[*sup.Problem](err); ok {
			more = explained(child, p.Errors, known...)
		}
	}
	return append(undecoded, withoutKnown(more, known)...)
}

// withoutKnown drops the errors at or below the location of a known error.
func withoutKnown(wrong, known []sup.FieldError) []sup.FieldError {
	return slices.DeleteFunc(wrong, func(e sup.FieldError) bool {
		return slices.ContainsFunc(known, func(k sup.FieldError) bool {
			below, is := strings.CutPrefix(e.Location, k.Location)
			return is && (below == "" || below[0] == '.' || below[0] == '[')
		})
	})
}

// remove deletes a value from JSON. A list element becomes null.
func remove(body any, location string) {
	steps := locationSteps(location)
	for i, step := range steps {
		last := i == len(steps)-1
		switch in := body.(type) {
		case map[string]any:
			if body = in[step]; last {
				delete(in, step)
			}
		case []any:
			n, err := strconv.Atoi(step)
			if err != nil || n < 0 || n >= len(in) {
				return
			}
			if body = in[n]; last {
				in[n] = nil
			}
		}
	}
}

// wrong returns the first maxFieldErrors schema violations.
func (to route) wrong(body any) []error {
	unmark := markCasedKeys(body)
	defer unmark()
	found := &huma.ValidateResult{}
	func() {
		defer func() {
			if r := recover(); r != nil && r != any(tooManyErrors) {
				panic(r)
			}
		}()
		validateAlternatives(limitedRegistry{to.schemas, found}, to.schema, "body", body, found)
	}()
	errs := found.Errors[:min(len(found.Errors), maxFieldErrors)]
	for _, err := range errs {
		if d, ok := err.(*huma.ErrorDetail); ok {
			d.Location = strings.ReplaceAll(d.Location, caseMark, "")
		}
	}
	return errs
}

// limitedRegistry aborts a validation by panicking after maxFieldErrors errors. huma has no limit of its own,
// but consults the registry for every list item.
type limitedRegistry struct {
	huma.Registry
	found *huma.ValidateResult
}

type signal string

const tooManyErrors signal = "too many validation errors"

// SchemaFromRef implements huma.Registry.
func (c limitedRegistry) SchemaFromRef(ref string) *huma.Schema {
	if len(c.found.Errors) >= maxFieldErrors {
		panic(tooManyErrors)
	}
	return c.Registry.SchemaFromRef(ref)
}
