package fsm

import (
	"reflect"
	"slices"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestEveryCommandIsDeclared(t *testing.T) {
	fields := slices.Collect(reflect.TypeFor[Command]().Fields())
	if fields[0].Name != "Request" || len(commandKinds) != len(fields)-1 {
		t.Errorf("%d commands are declared for the %d fields after %s", len(commandKinds), len(fields)-1, fields[0].Name)
	}
	for _, f := range fields[1:] {
		var c Command
		reflect.ValueOf(&c).Elem().FieldByIndex(f.Index).Set(reflect.New(f.Type.Elem()))
		switch kind, _ := c.kind(); {
		case kind.apply == nil:
			t.Errorf("%s is not in commandKinds", f.Name)
		case kind.summarize == nil || c.Deliver != nil:
			if c.Role() != "" {
				t.Errorf("clients may submit %s", f.Name)
			}
		case c.Role() == "" || c.summary().reason == "" && c.Passivate == nil:
			t.Errorf("%s needs a role and a reason: %+v", f.Name, c.summary())
		}
	}
}

func TestCommandRoles(t *testing.T) {
	for role, commands := range map[sup.Role][]Command{
		"": {{}, {Request: &Request{}}, {Drain: &Drain{}, Set: &Set{}}, {Drain: &Drain{}, Stage: &Stage{}}},

		sup.RoleViewer:   {{Activate: &Activate{}}, {Passivate: &Passivate{}}},
		sup.RoleOperator: {{Activate: &Activate{Create: true}}, {Request: &Request{}, Drain: &Drain{}}},
		sup.RoleAdmin: {
			{ForgetNode: &ForgetNode{}}, {ReleaseNode: &ReleaseNode{}}, {ShutdownCluster: &ShutdownCluster{}},
			{Upgrade: &Upgrade{}}, {Set: &Set{}}, {ChangeTokens: &ChangeTokens{}},
		},
	} {
		for _, c := range commands {
			if got := c.Role(); got != role {
				t.Errorf("%s needs role %q, want %q", compact(c), got, role)
			}
		}
	}
}
