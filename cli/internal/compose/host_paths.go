package compose

import (
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	"github.com/supnode/supnode/cli/internal/compose/keys"
	"github.com/supnode/supnode/cli/internal/compose/localdir"
)

// The users of host paths share an empty volume. It keeps them on one node through failures, drains and the
// removal of the project, and next to its other volumes.
const hostPathsVolume, hostPathsOrigin = "host-paths", "the marker of the host paths"

// staysWithHostPath reports whether a mount makes the service a user of hostPathsVolume. A pinned service is
// one only to bring along those that share the path and are not pinned.
func (s *service) staysWithHostPath(v types.ServiceVolumeConfig) bool {
	overlaps := func(w types.ServiceVolumeConfig) bool {
		a, b := path.Clean(v.Source)+"/", path.Clean(w.Source)+"/"
		return classify.IsHostData(w) && !(w.ReadOnly && s.known.Legacy) && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a))
	}
	single := !s.isReplicated() && s.extra["replace_after"] == nil
	return classify.IsHostData(v) && single && !s.accepts(hostPathsVolume) && slices.ContainsFunc(s.services, func(other *service) bool {
		return !other.isPinned() && slices.ContainsFunc(other.config.Volumes, overlaps)
	})
}

func (s *service) mountHostPath(at entry, v types.ServiceVolumeConfig) {
	source := path.Clean(v.Source)
	switch {
	case classify.IsEngineSocket(source):
		s.unsupported(at, path.Base(source), keys.NoSocket)
		return
	case !classify.IsHostData(v):
		v.ReadOnly = true
	case s.namesNode():
	case s.accepts(hostPathsVolume):
		if !s.known.Version11 && source != "/" {
			s.sharedPaths = append(s.sharedPaths, source)
		}
	case s.staysWithHostPath(v):
		s.Notes = append(s.Notes, s.Name+" stays on the node where it first finds "+source+
			"; to choose it, set x-supnode: {selector: {node: NODE}}")
	case !v.ReadOnly:
		if s.isReplicated() { // one copy can keep the path and its data
			s.blame(cause.Replicas, "")
		}
		s.refuse(at,
			"%s can run on several nodes and writes to %s, which differs between them; pin it with x-supnode: {selector: {node: NODE}}, "+
				"or add %s to x-supnode.accept if it is shared storage", s.Name, source, hostPathsVolume)
	default:
		s.advise(at, "%s can move to another node that suits it, where %s has other data or none; unless that is shared storage, "+
			"use a named volume or name one node", s.Name, source)
	}
	if localdir.LooksLikeFile(source) { // only the nodes know for sure
		s.fileTargets = append(s.fileTargets, path.Clean(v.Target))
	}
	s.blame(cause.HostPath, v.Target)
	s.mount(source, v.Target, v.ReadOnly)
}
