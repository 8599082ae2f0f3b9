package admission

import (
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// maxOneOffWarnings bounds the result of OneOffWarnings.
const maxOneOffWarnings = 20

// OneOffWarnings names the children that the changes start on a volume that a one-off command is using. That is no
// reason to refuse them, because the command may be a console as well as the repair of a stopped database.
func OneOffWarnings(s *fsm.State, manifest *sup.Spec, changes []sup.Change) (warnings []string) {
	users := fsm.VolumeUsersOf(manifest)
	if len(users) == 0 {
		return nil
	}
	replaced := map[sup.Name]bool{}
	for _, c := range changes {
		if c.Action == sup.ChangeStart || c.Action == sup.ChangeRestart || c.Action == sup.ChangeStop {
			replaced[manifest.Name.Sub(c.Child)] = true
		}
	}
	usedBy := map[sup.Key]sup.Key{}
	for _, command := range oneOffsOf(manifest.Name, s) {
		if command.running && !isWithin(command.key, replaced) {
			for _, volume := range fsm.VolumesOf(command.key.Supervisor, command.spec) {
				usedBy[volume] = command.key
			}
		}
	}
	for _, u := range users {
		if u.Spec.Schedule != nil || !isWithin(u.Key, replaced) {
			continue
		}
		for _, volume := range u.Volumes {
			if command, used := usedBy[volume]; used && len(warnings) < maxOneOffWarnings {
				warnings = append(warnings, fmt.Sprintf("%s starts on volume %s, which the one-off command %s is using; "+
					"if they must not run together, stop one of them", u.Key, volume, command))
			}
		}
	}
	return warnings
}

// isWithin reports whether paths has a child or one of the sub-supervisors above it.
func isWithin(k sup.Key, paths map[sup.Name]bool) bool {
	for nested := true; nested; k, nested = k.Supervisor.Parent() {
		if paths[k.Supervisor.Sub(k.Child)] {
			return true
		}
	}
	return false
}
