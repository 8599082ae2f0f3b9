package supervisor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Valid reports whether a is one of the three values.
func (a AutoShutdown) Valid() bool {
	return a == NeverShutdown || a == AnySignificant || a == AllSignificant
}

// Stops reports whether a supervisor stops after the final exit of a significant child. left is
// true if other significant children remain (S38).
func (a AutoShutdown) Stops(left bool) bool {
	return a == AnySignificant || a == AllSignificant && !left
}

// Warnings describes valid settings that probably do not have the intended effect (S39).
func (s Spec) Warnings() []string { return s.warnings("") }

// Warnings describes problems with the command of a child that is added to a running supervisor,
// or with the manifest of a sub-supervisor.
func (c ChildSpec) Warnings() []string {
	if c.Supervisor != nil {
		return c.Supervisor.warnings(string(c.ID) + "/")
	}
	return c.commandWarnings(string(c.ID))
}

func (c ChildSpec) commandWarnings(name string) []string {
	literal := cmp.Or(c.missingPortWarning(name), c.shellSyntaxWarning(name))
	return slices.DeleteFunc([]string{literal, c.handoffWarning(name), c.mappedPortWarning(name)}, func(w string) bool { return w == "" })
}

func (s Spec) warnings(at string) (warnings []string) {
	const shown = 5
	var ids []string
	for _, c := range s.Children {
		restarts := c.Schedule == nil && (c.MaxRetries == nil || *c.MaxRetries > 0)
		if c.Backoff != nil && restarts && s.Intensity != nil && !s.Intensity.Waits() && c.Backoff.exceeds(*s.Intensity) {
			warnings = append(warnings,
				fmt.Sprintf("the backoff of %q allows more than %d restarts within %s, so a crash loop will stop the supervisor: "+
					"set exceeded: wait in restart_intensity, or raise max_restarts",
					at+string(c.ID), s.Intensity.MaxRestarts, s.Intensity.Within))
		}
		warnings = append(warnings, c.commandWarnings(at+string(c.ID))...)
		if c.Significant && s.AutoShutdown.Stops(false) && (c.Restart == Permanent || c.Restart == "") {
			warnings = append(warnings,
				fmt.Sprintf("exits of significant child %q will not trigger auto_shutdown because it is permanent; "+
					"set restart: transient or temporary", at+string(c.ID)))
		}
		if c.Supervisor != nil {
			warnings = append(warnings, c.Supervisor.warnings(at+string(c.ID)+"/")...)
		}
		if c.Significant && !s.AutoShutdown.Stops(false) {
			ids = append(ids, fmt.Sprintf("%q", at+string(c.ID)))
		}
	}
	if s.ChildTemplate != nil {
		warnings = append(warnings, s.ChildTemplate.commandWarnings(at+"child_template")...)
	}
	if s.ChildTemplate != nil && s.ChildTemplate.Significant {
		warnings = append(warnings, at+"child_template: significant has no effect: simple_one_for_one has no auto_shutdown")
	}
	if more := len(ids) - shown; more > 0 {
		ids = append(ids[:shown], fmt.Sprintf("and %d more", more))
	}
	if len(ids) > 0 {
		text := strings.ReplaceAll(strings.Join(ids, ", "), ", and", " and")
		warnings = append(warnings, "significant has no effect on "+text+": auto_shutdown is never; use any_significant or all_significant")
	}
	return warnings
}
