package warning

import (
	"cmp"
	"fmt"
	"path"

	sup "github.com/supnode/supnode/supervisor"
)

// hostPathWarnings appends a warning for each child that writes to a host path but may restart on another
// node. inherited is the selector of the parent supervisor, if any.
func hostPathWarnings(warnings []string, name sup.Name, spec *sup.Spec, inherited *sup.Selector) []string {
	for _, c := range spec.Children {
		selector := cmp.Or(c.Selector, spec.Selector, inherited)
		if c.Supervisor != nil {
			warnings = hostPathWarnings(warnings, name.Sub(c.ID), c.Supervisor, selector)
		}
		if c.PerNode || c.HasNamedVolume() || selector != nil && selector.Pinned() {
			continue
		}
		for _, m := range c.Mounts() {
			if path.IsAbs(m.HostPath) && !m.ReadOnly && len(warnings) < maxWarningsOfKind {
				warnings = append(warnings, fmt.Sprintf("%s writes to the host path %s, but may restart on another node; unless that is "+
					"shared storage, use a named volume, pin the child, or add :ro", name.Sub(c.ID), m.HostPath))
			}
		}
	}
	return warnings
}
