package warning

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// maxWarningsOfKind bounds each kind of warning about a tree of supervisors.
const maxWarningsOfKind = 5

// Of returns the warnings of a valid manifest that need no cluster. written is the manifest without
// its defaults, and prepared has them and the name.
func Of(written, prepared *sup.Spec, now time.Time) []Warning {
	_, references := argSecretWarnings(prepared)
	advice := slices.Concat(keepWarnings(prepared.Name, written), references)
	return append(Strict(written, prepared, now), List(Setting, advice...)...)
}

// Strict returns those warnings that fail `supnode validate --strict`. A new warning belongs here only if no
// manifest for an earlier release can get it.
func Strict(written, prepared *sup.Spec, now time.Time) []Warning {
	references, _ := argSecretWarnings(prepared)
	return List(Setting, slices.Concat(prepared.WarningsAt(now), intensityWarnings(written, prepared),
		probeWarnings(prepared.Name, written), backupWarnings(prepared), references)...)
}

// eachSupervisor visits a manifest and the manifests of its sub-supervisors.
func eachSupervisor(name sup.Name, spec *sup.Spec, visit func(sup.Name, *sup.Spec)) {
	visit(name, spec)
	for _, c := range spec.Children {
		if c.Supervisor != nil {
			eachSupervisor(name.Sub(c.ID), c.Supervisor, visit)
		}
	}
}

// intensityWarnings names the supervisors in which one crashing command would stop other children,
// without the manifest having asked for that. written has no defaults, and prepared has them.
func intensityWarnings(written, prepared *sup.Spec) (warnings []string) {
	waits := map[sup.Name]bool{}
	eachSupervisor(prepared.Name, new(written.WithDefaults()), func(name sup.Name, s *sup.Spec) { waits[name] = s.Intensity.Waits() })
	eachSupervisor(prepared.Name, written, func(name sup.Name, s *sup.Spec) {
		if waits[name] {
			return
		}
		if d := sup.DefaultIntensity; s.Intensity == nil && NeedsIntensity(s) && len(warnings) < maxWarningsOfKind {
			warnings = append(warnings,
				fmt.Sprintf("%s has the default restart_intensity, so a command that crashes %d times within %s stops all of its "+
					"children; set restart_intensity: {exceeded: wait} to keep them running, or {exceeded: stop} to confirm",
					name, d.MaxRestarts+1, d.Within))
		}
	})
	return warnings
}

// NeedsIntensity reports whether a supervisor gets a warning unless it states its restart_intensity.
func NeedsIntensity(s *sup.Spec) bool {
	several := len(s.Children) > 1 || slices.ContainsFunc(s.Children, func(c sup.ChildSpec) bool {
		return c.PerNode || c.Count != nil && *c.Count > 1
	})
	return several && slices.ContainsFunc(s.Children, restartsAtOnce) || s.ChildTemplate != nil && restartsAtOnce(*s.ChildTemplate)
}

// restartsAtOnce reports whether a child is a command that is restarted without a delay. A backoff
// that is too short has a warning of its own.
func restartsAtOnce(c sup.ChildSpec) bool {
	return (c.FlatCommand != nil || c.Behavior == sup.ExecBehavior) && c.Restart != sup.Temporary && c.Schedule == nil && c.Backoff == nil
}

// keepWarnings names the children with a named volume that cannot have its default of on_disconnect: keep.
func keepWarnings(name sup.Name, spec *sup.Spec) (warnings []string) {
	eachSupervisor(name, spec, func(name sup.Name, s *sup.Spec) {
		why := s.KeepConflict(name.Depth())
		for _, c := range s.Children {
			if why != "" && c.OnDisconnect == "" && c.Schedule == nil && len(warnings) < maxWarningsOfKind && c.HasNamedVolume() {
				warnings = append(warnings,
					fmt.Sprintf("%s has a volume, but is killed when its node is cut off: %s, or set on_disconnect: stop to confirm",
						name.Sub(c.ID), why))
			}
		}
	})
	return warnings
}

var composeProbe = regexp.MustCompile(`"command"\s*:\s*\[\s*"CMD(-SHELL)?"`)

// probeWarnings names the children whose probe was copied from the test of a Compose healthcheck.
func probeWarnings(name sup.Name, spec *sup.Spec) (warnings []string) {
	eachSupervisor(name, spec, func(name sup.Name, s *sup.Spec) {
		for _, c := range s.Children {
			if c.FlatCommand != nil && (composeProbe.Match(c.Liveness) || composeProbe.Match(c.Ready)) &&
				len(warnings) < maxWarningsOfKind {
				warnings = append(warnings,
					fmt.Sprintf("a probe of %s would run a program named CMD; leave out CMD, or replace CMD-SHELL with /bin/sh, -c",
						name.Sub(c.ID)))
			}
		}
	})
	return warnings
}

// Spread names the supervisors that spread over a tag that no node has. It lists the nodes only if
// necessary, and returns nil if that fails.
func Spread(name sup.Name, spec *sup.Spec, nodes func() ([]sup.NodeInfo, error)) []Warning {
	var warnings []string
	var tags map[string]bool
	var err error
	eachSupervisor(name, spec, func(name sup.Name, s *sup.Spec) {
		if s.Spread == "" || len(warnings) == maxWarningsOfKind {
			return
		}
		if tags == nil {
			tags, err = nodeTags(nodes)
		}
		if err != nil || tags[s.Spread] {
			return
		}
		hint := "set it in node.tags, or write selector: spread to distribute replicas over the nodes"
		if known := slices.Sorted(maps.Keys(tags)); len(known) > 0 {
			const shown = 10
			hint += "; known tags: " + strings.Join(known[:min(len(known), shown)], ", ")
		}
		warnings = append(warnings, fmt.Sprintf("spread has no effect on %s because no node has the tag %q; %s", name, s.Spread, hint))
	})
	return List(Placement, warnings...)
}

func nodeTags(nodes func() ([]sup.NodeInfo, error)) (map[string]bool, error) {
	tags := map[string]bool{}
	list, err := nodes()
	for _, n := range list {
		for tag := range n.Tags {
			tags[tag] = true
		}
	}
	return tags, err
}

// backupWarnings names the backup policies that apply to no volume of a prepared manifest. They are valid,
// because a volume outlives its child.
func backupWarnings(spec *sup.Spec) (warnings []string) {
	if len(spec.Backups) == 0 {
		return nil
	}
	unused := maps.Clone(spec.Backups)
	eachSupervisor(spec.Name, spec, func(_ sup.Name, s *sup.Spec) {
		for _, c := range s.Children {
			for _, m := range c.Mounts() {
				delete(unused, m.Volume)
			}
		}
	})
	for _, name := range slices.Sorted(maps.Keys(unused))[:min(len(unused), maxWarningsOfKind)] {
		warnings = append(warnings,
			fmt.Sprintf("backups has a policy for %s, but no child of %s has a volume of that name", name, spec.Name))
	}
	return warnings
}
