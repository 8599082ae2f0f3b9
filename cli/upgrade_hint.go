package cli

import (
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

type hintedError struct {
	error
	hint string
}

func (e hintedError) Unwrap() error { return e.error }

// withUpgradeHint replaces the remedy that is printed if err shows that a node is too old.
func withUpgradeHint(err error, hint string) error { return hintedError{err, hint} }

// upgradeHint returns the remedy for an error that satisfies needsUpgrade.
func upgradeHint(err error) string {
	if e, ok := errors.AsType[hintedError](err); ok {
		return e.hint
	}
	return "the node may run an older version of supnode; upgrade all nodes, then run supnode cluster upgrade"
}

// needsUpgrade reports whether a node rejected a route, parameter or field that this version has.
func needsUpgrade(err error) bool {
	p, _ := errors.AsType[*httpclient.Problem](err)
	if file, ok := errors.AsType[refusedFile](err); ok {
		p = file.problem
	}
	if p == nil {
		return false
	}
	return failedWith(p, "not_found", "method_not_allowed") || slices.ContainsFunc(p.Errors, func(e httpclient.Wrong) bool {
		return e.Kind == supervisor.UnknownParameter || e.Kind == supervisor.UnknownField &&
			(hasField(reflect.TypeFor[supervisor.Spec](), e.Location) || hasField(reflect.TypeFor[supervisor.ChildSpec](), e.Location))
	})
}

// hasField reports whether a JSON path such as children[0].count exists in t, which tells a new
// field from a typo.
func hasField(t reflect.Type, path string) bool {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return false
	}
	name, rest, _ := strings.Cut(path, ".")
	if name, _, _ = strings.Cut(name, "["); name == "args" && rest != "" {
		return hasField(reflect.TypeFor[supervisor.ExecArgs](), rest)
	}
	for _, f := range reflect.VisibleFields(t) {
		if tag, _, _ := strings.Cut(f.Tag.Get("json"), ","); tag == name {
			return rest == "" || hasField(f.Type, rest)
		}
	}
	return false
}
