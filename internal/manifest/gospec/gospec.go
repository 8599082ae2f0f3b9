// Package gospec handles the one value of a spec that Go cannot tell from an omitted one: a restart intensity
// of zero. The entry points that take specs from Go programs check them, and exports mark it as intended.
package gospec

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// Check refuses a manifest in which a supervisor would give up at its first crash, unless it says so.
func Check(s *sup.Spec) error { return invalid(Errors("", s)) }

// CheckChild is like Check for a child, which may be a supervisor.
func CheckChild(c *sup.ChildSpec) error { return invalid(Errors("supervisor.", c.Supervisor)) }

func invalid(wrong []sup.FieldError) error {
	if len(wrong) == 0 {
		return nil
	}
	return sup.InvalidSpec(wrong)
}

// Errors returns the first error of Check, with at as the prefix of its location. s may be nil.
func Errors(at string, s *sup.Spec) []sup.FieldError { return errorsWithin(at, s, sup.MaxDepth) }

func errorsWithin(at string, s *sup.Spec, depth int) []sup.FieldError {
	if s == nil || depth == 0 { // validation refuses a deeper tree, or one that contains itself
		return nil
	}
	if in := s.Intensity; in != nil && in.MaxRestarts == 0 && !in.Explicit && !in.Waits() {
		return []sup.FieldError{{Location: at + "restart_intensity.max_restarts", Message: fmt.Sprintf(
			"is not set; set MaxRestarts (the default is %d), or use supervisor.NoRestarts to give up at the first crash",
			sup.DefaultIntensity.MaxRestarts)}}
	}
	for i := range s.Children {
		if sub := s.Children[i].Supervisor; sub != nil {
			if wrong := errorsWithin(fmt.Sprintf("%schildren[%d].supervisor.", at, i), sub, depth-1); wrong != nil {
				return wrong
			}
		}
	}
	return nil
}

// MarkExplicit marks the zero intensities of a stored manifest as intended. s must share no memory with the state.
func MarkExplicit(s *sup.Spec) {
	if s == nil {
		return
	}
	if in := s.Intensity; in != nil && in.MaxRestarts == 0 {
		s.Intensity = &sup.Intensity{Within: in.Within, Exceeded: in.Exceeded, Explicit: true}
	}
	for i := range s.Children {
		MarkExplicit(s.Children[i].Supervisor)
	}
}
