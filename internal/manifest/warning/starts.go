package warning

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// startWarnings names the commands whose deploy may go wrong because the manifest does not say how they start.
// spec is as it was written, without defaults.
func startWarnings(name sup.Name, spec *sup.Spec) (warnings []string) {
	if spec.Compose { // its file does not have the field that the warning names
		return nil
	}
	eachSupervisor(name, spec, func(name sup.Name, s *sup.Spec) {
		for _, c := range s.Children {
			if why := startWarning(c); why != "" && len(warnings) < maxWarningsOfKind {
				warnings = append(warnings, fmt.Sprintf("%s %s", name.Sub(c.ID), why))
			}
		}
	})
	return warnings
}

func startWarning(written sup.ChildSpec) string {
	if written.FlatCommand == nil && written.Behavior != sup.ExecBehavior {
		return ""
	}
	c := written.WithDefaults()
	replicated := c.Count != nil && *c.Count > 1
	if !replicated || len(c.Publish) == 0 || c.Route != nil { // a route waits for its port
		return ""
	}
	if command, _ := sup.ParseExecArgs(c.Args); command.Ready != nil {
		return ""
	}
	return "has replicas behind a published port but no ready probe, so a deploy can replace all of them with a version that never listens; " +
		`add a probe, such as ready: {tcp: "127.0.0.1:${PORT}"}`
}
