package override

import (
	"path"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose/cause"
)

// RefusedPaths reports whether every node that could run a service refuses to mount a host path for it.
type RefusedPaths func(service, source string) bool

// NoPaths is the RefusedPaths of a project that no node has seen.
func NoPaths(service, source string) bool { return false }

// replaceHostPaths replaces the refused host paths. Any other may hold the data of a running app. A refused
// path also stays if it shares files with one that stays, because a volume would separate their users.
func (p *proposal) replaceHostPaths(causes []cause.Cause) {
	var refused, kept []cause.Cause
	for _, c := range causes {
		switch {
		case c.Kind != cause.HostPath:
		case p.refused(c.Name, sourceOf(c)):
			refused = append(refused, c)
		default:
			kept = append(kept, c)
		}
	}
	for i := 0; i < len(kept); i++ {
		var unrelated []cause.Cause
		for _, c := range refused {
			if !sharesFiles(sourceOf(c), sourceOf(kept[i])) {
				unrelated = append(unrelated, c)
				continue
			}
			kept = append(kept, c)
			p.root.at(c.Section).say("%s keeps %s, because %s mounts the same files. Create it on the nodes, "+
				"and allow it in exec.containers.volumes.", c.Name, sourceOf(c), kept[i].Name)
		}
		refused = unrelated
	}
	for _, c := range refused {
		p.replaceMount(c)
	}
}

func sourceOf(c cause.Cause) string { return path.Clean(mountOf(c).Source) }

// sharesFiles reports whether two data paths are the same or nested.
func sharesFiles(a, b string) bool {
	nested := strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
	return nested && !describesHost(a) && !describesHost(b)
}
