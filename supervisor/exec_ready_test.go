package supervisor

import (
	"testing"
)

// On a permanent child, normal_exit tells the watch of a deploy that an exit is no crash.
func TestNormalExitCausesNoWarning(t *testing.T) {
	for _, restart := range []Restart{Permanent, "", Transient} {
		s := Spec{Children: []ChildSpec{{ID: "job", Behavior: ExecBehavior, Restart: restart, Args: Args(ExecArgs{Command: "/x", NormalExit: []int{0, 3}})}}}
		if got := s.Warnings(); len(got) > 0 {
			t.Errorf("Warnings() with restart %q = %q, want none", restart, got)
		}
	}
}
