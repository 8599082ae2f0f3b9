package scopes

import (
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestEveryFieldHasARule(t *testing.T) {
	unused, seen := maps.Clone(fieldRules), map[reflect.Type]bool{}
	seen[reflect.TypeFor[sup.FlatCommand]()] = true // a prepared spec has none
	var visit func(reflect.Type)
	visit = func(of reflect.Type) {
		switch {
		case of.Kind() == reflect.Interface:
			t.Errorf("the walker cannot look into %s", of)
		case !hasFields(of) || seen[of]:
		case of.Kind() != reflect.Struct:
			visit(of.Elem())
		default:
			seen[of] = true
			for field := range of.Fields() {
				name := of.Name() + "." + field.Name
				if fieldRules[name] == nil {
					t.Errorf("%s has no rule for limited tokens; add it to fieldRules in rules.go", name)
				}
				delete(unused, name)
				visit(field.Type)
			}
		}
	}
	visit(reflect.TypeFor[sup.Spec]())
	visit(reflect.TypeFor[sup.ExecArgs]())
	for name := range unused {
		t.Errorf("fieldRules has %s, which no spec reaches", name)
	}
}

func TestFieldWithoutARuleCountsAsHostAccess(t *testing.T) {
	for _, name := range []string{"ExecArgs.Hostname", "Route.Sticky", "ChildSpec.Restart", "Spec.Strategy"} {
		var found []claim
		w := walker{rules: maps.Clone(fieldRules), form: written, found: func(c claim, _ site) { found = append(found, c) }}
		delete(w.rules, name)
		spec := manifest(t, "shop", `"image": "web", "hostname": "h", "route": {"hosts": ["a.test"], "sticky": true}`)
		w.walk(fsm.NamedSpec{Supervisor: "shop", Manifest: &spec})
		if !slices.Contains(found, claim{kind: onHost}) {
			t.Errorf("without a rule for %s, the claims are %v, want access to the host", name, found)
		}
	}
}

func TestEveryClientCommandHasARule(t *testing.T) {
	unused, w := maps.Clone(commandRules), newWorld(t)
	checker := w.checker(`{"role": "operator", "scope": {"apps": ["shop"], "data": true}}`)
	for field := range reflect.TypeFor[fsm.Command]().Fields() {
		var cmd fsm.Command
		reflect.ValueOf(&cmd).Elem().FieldByIndex(field.Index).Set(reflect.New(field.Type.Elem()))
		if cmd.Role() != "" && commandRules[field.Name] == nil {
			t.Errorf("%s has no rule for limited tokens; add it to commandRules in rules.go", field.Name)
		}
		delete(unused, field.Name)
		if cmd.Deliver == nil && checker.CheckRequest(cmd) == nil {
			t.Errorf("%s is allowed although it names no app", field.Name)
		}
	}
	for name := range unused {
		t.Errorf("commandRules has %s, which is no command", name)
	}
}
