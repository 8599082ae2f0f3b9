package supervisor

import (
	"fmt"
	"strings"
	"testing"
)

func TestEveryMultipliedFieldIsLimited(t *testing.T) {
	tags := map[string]string{}
	for i := range maxRequired {
		tags[fmt.Sprint("k", i)] = strings.Repeat("v", maxTagValue)
	}
	for name, c := range map[string]ChildSpec{
		"tags":        {Behavior: "b", Require: tags},
		"nested tags": {Supervisor: &Spec{Children: []ChildSpec{{ID: "c", Behavior: "b", Require: tags}}}},
		"empty set":   {Supervisor: &Spec{Children: []ChildSpec{{ID: "c", Behavior: "b", Require: tags, Count: new(0)}}}},
		"empty set of trees": {Supervisor: &Spec{Children: []ChildSpec{
			{ID: "off", Count: new(0), Supervisor: &Spec{Children: []ChildSpec{{ID: "c", Behavior: "b", Require: tags}}}},
		}}},
		"template": {Supervisor: &Spec{Strategy: SimpleOneForOne, ChildTemplate: &ChildSpec{Behavior: "b", Require: tags}}},
	} {
		c.ID, c.Count = "w", new(MaxCount)
		_, errs := Spec{Children: []ChildSpec{c}}.Prepared()
		if len(errs) != 1 || !strings.Contains(errs[0].Message, "limit of 32MiB") {
			t.Errorf("%s: got %v, want one error that names the limit", name, errs)
		}
	}
}

func TestSubtreeWithCountZeroIsNotExpanded(t *testing.T) {
	spec := Spec{Children: []ChildSpec{{ID: "off", Count: new(0), Supervisor: &Spec{
		Children: []ChildSpec{{ID: "w", Behavior: "b", Count: new(MaxCount)}},
	}}}}
	if allocs := testing.AllocsPerRun(1, func() { spec.Prepared() }); allocs >= MaxCount {
		t.Errorf("%.0f allocations for a manifest without children", allocs)
	}
}
