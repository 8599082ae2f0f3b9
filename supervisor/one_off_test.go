package supervisor

import "testing"

func TestOneOffIsOnlyForAddedTemporaryCommands(t *testing.T) {
	valid := ChildSpec{ID: "run", Behavior: ExecBehavior, Args: Args(ExecArgs{Command: "/once"}), Restart: Temporary, OneOff: true}
	if wrong := valid.Validate(); wrong != nil {
		t.Fatalf("Validate() of a temporary one-off command = %v, want no errors", wrong)
	}
	permanent, listening := valid, valid
	permanent.Restart, listening.Port = Permanent, 80
	for name, wrong := range map[string][]FieldError{
		"permanent": permanent.Validate(), "with a port": listening.Validate(), "declared": Spec{Children: []ChildSpec{valid}}.Validate(),
	} {
		if len(wrong) != 1 {
			t.Errorf("%s: got %v", name, wrong)
		}
	}
}
