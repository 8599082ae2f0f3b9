package supervisor

import (
	"strings"
	"testing"
)

// A permanent child restarts after every exit, regardless of normal_exit.
func TestNormalExitOnPermanentChildWarns(t *testing.T) {
	for restart, want := range map[Restart]int{Permanent: 1, "": 1, Transient: 0} {
		s := Spec{Children: []ChildSpec{{ID: "job", Behavior: ExecBehavior, Restart: restart, Args: Args(ExecArgs{Command: "/x", NormalExit: []int{0, 3}})}}}
		if got := s.Warnings(); len(got) != want || want == 1 && !strings.Contains(got[0], `"job"`) {
			t.Errorf("%q: %q", restart, got)
		}
	}
}
