package admission

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// maxRemotes bounds the remotes that an app accepts. A further one replaces the oldest.
const maxRemotes = 16

// predecessor is the running or stopped app whose children and volumes a request would take over.
type predecessor struct {
	origin       sup.Origin
	isProject    bool
	fromManifest bool // it is known not to be a Compose project
}

// checkOrigin keeps the files of one app from replacing another app, and puts the origin to record into the request.
func (r *candidate) checkOrigin(context.Context) (p *sup.Problem) {
	if !r.isWritten() || r.Kind == fsm.IntentAdd {
		return nil
	}
	requested := *cmp.Or(r.Spec.Origin, new(sup.Origin))
	var was predecessor
	var why string
	r.View(func(s *fsm.State) {
		var exists bool
		if was, exists = predecessorOf(s, r.Spec.Name); exists {
			why = was.mismatch(r.Spec.Name, requested)
		} else if requested.NamedAfterDirectory && len(requested.Files) > 0 {
			why = r.secondCheckout(s, r.Spec.Name, requested)
		}
	})
	if recorded := was.originAfter(requested, r.Spec.Compose); recorded != nil || r.Spec.Origin != nil {
		spec := *r.Spec
		spec.Origin = recorded
		r.setSpec(spec)
	}
	if why != "" && !requested.Confirmed && r.mode != Drift {
		return refuse(sup.Key{Supervisor: r.Spec.Name}, why)
	}
	return nil
}

func predecessorOf(s *fsm.State, app sup.Name) (was predecessor, exists bool) {
	spec := s.LastManifest(app)
	if rec := s.Supervisor(app); rec != nil {
		spec = rec.Spec
	}
	if spec == nil {
		return was, false
	}
	was.origin, was.isProject = *cmp.Or(s.Origin(app), new(sup.Origin)), spec.Compose
	// A project of cluster version 5 lacks the field compose, so only its origin marks it.
	was.fromManifest = !spec.Compose && was.origin.Directory == "" && feature.CommandDefaults.In(s.Version())
	return was, true
}

// mismatch explains why a request may belong to another app than its predecessor, or returns "".
func (was predecessor) mismatch(app sup.Name, requested sup.Origin) string {
	recorded := was.origin
	isForeign := requested.Remote != "" && len(recorded.Remotes) > 0 && !slices.Contains(recorded.Remotes, requested.Remote)
	if !requested.NamedAfterDirectory {
		if !isForeign {
			return ""
		}
		return fmt.Sprintf("the app %s was applied from %s, but this file is in %s; to deploy it beside that app, give it another name, "+
			"or if it is the same app and is to get its volumes, pass --confirm-origin",
			app, strings.Join(recorded.Remotes, " and "), requested.Remote)
	}
	var other string
	sharesFile := slices.ContainsFunc(requested.Files, func(name string) bool { return slices.Contains(recorded.Files, name) })
	switch {
	case was.fromManifest && len(requested.Files) > 0:
		other = "an app of that name was applied from a manifest"
	case recorded.Directory != "" && !isSameProject(recorded, requested), isForeign:
		other = fmt.Sprintf("a project of that name was applied from %s, and this one is in %s", recorded, requested)
	case len(requested.Files) > 0 && len(recorded.Files) > 0 && !sharesFile:
		other = "a project of that name was applied from " + strings.Join(recorded.Files, " and ")
	default:
		return ""
	}
	confirmation := "-p " + string(app)
	if isForeign {
		confirmation = "--confirm-origin"
	}
	return fmt.Sprintf("the project %s is named after its directory, but %s; to deploy this one beside it, pass -p NEW_NAME, "+
		"or to replace it and take over its volumes, pass %s", app, other, confirmation)
}

// isSameProject is like Origin.Same, but also accepts the same directory in another of the recorded repositories.
func isSameProject(recorded, requested sup.Origin) bool {
	within := strings.TrimPrefix(requested.Repository, requested.Remote)
	return requested.Same(recorded) || slices.Contains(recorded.Remotes, requested.Remote) &&
		slices.ContainsFunc(recorded.Remotes, func(remote string) bool { return remote+within == recorded.Repository })
}

// secondCheckout explains why a new project would be a second copy of one that has another directory's name, or returns "".
func (c *Checker) secondCheckout(s *fsm.State, app sup.Name, requested sup.Origin) string {
	for other, recorded := range s.Origins() {
		if c.Hides != nil && c.Hides(other) {
			continue
		}
		// Release 0.13 has recorded no files.
		sameFiles := len(recorded.Files) == 0 ||
			slices.Equal(slices.Sorted(slices.Values(recorded.Files)), slices.Sorted(slices.Values(requested.Files)))
		if recorded.NamedAfterDirectory && sameFiles && isSameProject(*recorded, requested) {
			return fmt.Sprintf("the project %s is named after its directory, but the files in %s are deployed as %s; "+
				"to update that project, pass -p %[3]s, or to start a second copy with empty volumes, pass -p %[1]s", app, requested, other)
		}
	}
	return ""
}

// originAfter returns the origin that the app has once a request is accepted, or nil.
func (was predecessor) originAfter(requested sup.Origin, isProject bool) *sup.Origin {
	next := was.origin
	switch {
	case requested.Directory != "":
		// Passing -p once must not make the next checkout look like another project.
		keepsName := next.NamedAfterDirectory && isSameProject(next, requested)
		next.Repository, next.Directory = requested.Repository, requested.Directory
		next.NamedAfterDirectory = requested.NamedAfterDirectory || keepsName
		if len(requested.Files) > 0 {
			next.Files = requested.Files
		}
	case was.isProject && !isProject: // a manifest has taken the project's place
		next = sup.Origin{Remotes: next.Remotes}
	}
	if requested.Remote != "" && (requested.Tracked || requested.Confirmed) && !slices.Contains(next.Remotes, requested.Remote) {
		kept := next.Remotes[max(0, len(next.Remotes)-maxRemotes+1):]
		next.Remotes = append(slices.Clone(kept), requested.Remote)
	}
	if next.Directory == "" && len(next.Remotes) == 0 {
		return nil
	}
	return &next
}
