package supervisor

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// S34: the call's args are appended to the template's, and the template is not modified.
func TestS34ChildIsMadeFromTemplate(t *testing.T) {
	args := make([]json.RawMessage, 1, 8)
	args[0] = json.RawMessage(`"a"`)
	template := ChildSpec{Behavior: "job", Restart: Transient, Args: args}
	one := template.Make(NthChild(1), [][]byte{[]byte(`1`), []byte(`2`)})
	two := template.Make(NthChild(2), [][]byte{[]byte(`3`)})
	if got := fmt.Sprintf("%s %s %s %s", one.ID, one.Behavior, one.Restart, one.Args); got != `child_1 job transient ["a" 1 2]` {
		t.Errorf(`the first child of the template is %s, want child_1 job transient ["a" 1 2]`, got)
	}
	if got := fmt.Sprintf("%s %s", two.ID, two.Args); got != `child_2 ["a" 3]` {
		t.Errorf(`the second child of the template is %s, want child_2 ["a" 3]`, got)
	}
	if template.ID != "" || len(template.Args) != 1 {
		t.Errorf("the template is %+v after Make, want it unchanged, with no ID and one argument", template)
	}
	if id := NthChild(1<<64 - 1); !id.Valid() || id != "child_18446744073709551615" {
		t.Errorf("NthChild of the largest number = %q, want the valid ID child_18446744073709551615", id)
	}
}

func TestTemplateWithoutArgs(t *testing.T) {
	s := parse(t, `{"strategy": "simple_one_for_one", "max_children": 10, "child_template": {"behavior": "exec", "restart": "temporary"}}`)
	if wrong := s.WithDefaults().Validate(); len(wrong) > 0 {
		t.Errorf("Validate() of a template without arguments = %v, want no errors", wrong)
	}
}

func TestArgsAreBoundedWhateverBehavior(t *testing.T) {
	many := ChildSpec{}.Make("c", make([][]byte, maxArgs+1))
	large := ChildSpec{}.Make("c", [][]byte{[]byte(`"` + strings.Repeat("x", MaxArgBytes) + `"`)})
	junk := ChildSpec{}.Make("c", [][]byte{[]byte(`{`)})
	for want, c := range map[string]ChildSpec{"too many": many, "bytes": large, "not JSON": junk} {
		if wrong := c.ArgsBeyond(); len(wrong) != 1 || !strings.Contains(wrong[0].Message, want) {
			t.Errorf("ArgsBeyond() = %v, want one error that contains %q", wrong, want)
		}
	}
	if wrong := (ChildSpec{Behavior: ExecBehavior}).Make("c", [][]byte{[]byte(`5`)}).ArgsBeyond(); wrong != nil {
		t.Errorf("a behavior's args should not be validated: %v", wrong)
	}
}
