package describe

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/supervisor"
)

// Status formats a supervisor's status and stop reason.
func Status(s supervisor.Info) string {
	return string(s.Status) + When(s.Reason != "", " ("+s.Reason+")") + When(s.Maintenance != nil, ", in maintenance")
}

// ReadyCount formats ready/desired. h may be nil.
func ReadyCount(h *supervisor.Health) string {
	if h == nil || h.Desired == 0 && h.Status != supervisor.HealthHealthy {
		return ""
	}
	return fmt.Sprintf("%d/%d", h.Ready, h.Desired)
}

// Health formats a health status with its causes, such as "degraded (1 crashing)".
func Health(h *supervisor.Health) string {
	if h == nil {
		return ""
	}
	causes := UnusualCounts(h)
	return string(h.Status) + When(len(causes) > 0, " ("+strings.Join(causes, ", ")+")")
}

// UnusualCounts lists how many children are crashing, unready, pending, disconnected or stopped.
func UnusualCounts(h *supervisor.Health) (counts []string) {
	add := func(n int, label string) {
		if n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, label))
		}
	}
	add(h.Crashing, "crashing")
	add(h.Unready, "unready")
	add(h.Pending, "pending")
	add(h.Disconnected, "disconnected")
	add(h.Stopped, "stopped")
	return counts
}

// Rollout formats the progress or the outcome of a rollout.
func Rollout(r *supervisor.RolloutInfo) string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("%s %s: %d of %d done", r.Kind, r.Status, r.Done, r.Total) +
		When(r.Skipped > 0, fmt.Sprintf(", %d skipped", r.Skipped)) +
		When(len(r.Current) > 0, "; now "+IDs(r.Current)) +
		When(r.Monitoring, "; watching for crashes") +
		When(r.Waiting != "", "; waiting: "+r.Waiting) +
		When(r.Code != "", "; "+string(r.Code)) + When(r.Failed != "", " at "+string(r.Failed))
}

// RolloutTrouble names what a rollout has left unfinished, or returns "".
func RolloutTrouble(s supervisor.Info) string {
	var notes []string
	switch r := s.Rollout; {
	case r == nil || s.Status == supervisor.StatusStopped:
	case r.Status == supervisor.RolloutRunning:
		return When(r.Waiting != "", fmt.Sprintf("%s waiting: %s", r.Kind, r.Waiting))
	case r.Status == supervisor.RolloutFailed, r.Status == supervisor.RolloutCancelled && r.Kind == supervisor.RolloutApply:
		notes = append(notes, fmt.Sprintf("%s %s", r.Kind, r.Status))
	}
	showsFailedApply := s.Rollout != nil && s.Rollout.Kind == supervisor.RolloutApply && len(notes) > 0
	if s.ApplyFailed && s.Status != supervisor.StatusStopped && !showsFailedApply { // a scale or restart has replaced its rollout
		notes = append(notes, "apply failed")
	}
	if s.MixedVersions {
		notes = append(notes, "mixed versions")
	}
	return strings.Join(notes, ", ")
}

// MixedRemedy explains Info.MixedVersions.
const MixedRemedy = "an apply has changed only some children; apply a manifest or roll back"

// longDigest matches a digest and captures the part that Digest.Short keeps.
var longDigest = regexp.MustCompile(`(sha256:[0-9a-f]{12})[0-9a-f]{52}\b`)

// FieldChanges formats old and new values for a table cell. Without reveal, only public fields have them.
func FieldChanges(values []supervisor.FieldChange, reveal bool, public ...string) string {
	const maxValue = 120 // -o json has the whole value
	show := func(value []byte) string {
		value = longDigest.ReplaceAll(value, []byte("$1"))
		text := fmt.Sprintf("%.*s", maxValue, value)
		return cmp.Or(text, "(unset)") + When(len(text) < len(value), "…")
	}
	parts := make([]string, len(values))
	for i, v := range values {
		parts[i] = v.Field
		if reveal || slices.Contains(public, v.Field) { // only on request, since deploy logs are often public
			parts[i] += fmt.Sprintf(": %s -> %s", show(v.From), show(v.To))
		}
	}
	return strings.Join(parts, ", ")
}

// RetainedKeys returns a line for each removed supervisor whose keys are retained.
func RetainedKeys(removed []supervisor.RetainedKeys) string {
	var lines []string
	for _, r := range removed {
		lines = append(lines, fmt.Sprintf("%s (%s): %s, %s",
			r.Supervisor, r.Behavior, textutil.Count(r.Keys, "key", "keys"), Size(r.Bytes)))
	}
	return strings.Join(lines, "\n")
}

// RetainedCheckpoints returns a line for each group of children whose checkpoints are retained.
func RetainedCheckpoints(groups []supervisor.RetainedCheckpoints) string {
	var lines []string
	for _, r := range groups {
		var paths []string
		for _, id := range r.Children {
			paths = append(paths, string(r.Supervisor.Sub(id)))
		}
		line := strings.Join(paths, ", ")
		if more := r.Count - len(r.Children); more > 0 {
			line += fmt.Sprintf(" and %d more", more)
		}
		lines = append(lines, fmt.Sprintf("%s (%s): %s", line, cmp.Or(r.Behavior, "any behavior"), Size(r.Bytes)))
	}
	return strings.Join(lines, "\n")
}

// ImageOverrides lists the images that apply --image has deployed, each with the one that the file names.
func ImageOverrides(overrides []supervisor.ImageOverride) string {
	var list []string
	for _, o := range overrides {
		list = append(list, fmt.Sprintf("%s for %s", o.Image.Short(), o.Written))
	}
	return strings.Join(list, ", ")
}
