package cli

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

// missingProgram describes a command that its local bundle lacks, or returns "". A dry run uploads
// nothing, so the nodes cannot look for it.
func (f *applied) missingProgram() string {
	var spec supervisor.Spec
	if len(f.sources) == 0 || json.Unmarshal(f.manifest.body(), &spec) != nil {
		return ""
	}
	spec = spec.WithDefaults()
	seen := map[string]bool{} // each lookup reads the bundle again
	for k, c := range spec.Workers(supervisor.Name(f.Supervisor), supervisor.ListedWorkers) {
		if len(c.Bundles()) == 0 {
			continue
		}
		command, _ := supervisor.ParseExecArgs(c.SpawnArgs()) // the server has validated it
		i := slices.IndexFunc(f.sources, func(s *bundle.Source) bool { return s.Digest == command.Bundle })
		program, key := command.Command, string(command.Bundle)+command.Command
		inBundle := strings.Contains(program, "/") && filepath.IsLocal(program) && !strings.Contains(program, "${")
		if i >= 0 && inBundle && !seen[key] && f.sources[i].Lacks(program) {
			return fmt.Sprintf("child %s cannot start: %s has no file %s", k, f.sources[i].Path, program)
		}
		seen[key] = true
	}
	return ""
}
