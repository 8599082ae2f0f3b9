package admission

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/manifest/warning"
	sup "github.com/supnode/supnode/supervisor"
)

// maxVolumeReasons bounds the nodes that a refusal lists.
const maxVolumeReasons = 8

// checkVolumes refuses children whose volumes cannot be on one node, or would change hands unsafely.
func (r *candidate) checkVolumes(context.Context) (p *sup.Problem) {
	users := fsm.VolumeUsersOf(r.Spec)
	if len(users) == 0 || r.Once || r.Kind == fsm.IntentRestart {
		return nil
	}
	r.View(func(s *fsm.State) {
		all := users
		if r.Kind == fsm.IntentAdd {
			all = append(s.VolumeUsers(users[0].Volumes[0].Supervisor), users...)
		} else {
			r.warnOfNewVolumes(s, users)
		}
		checked := map[sup.Key]bool{}
		for i := 0; p == nil && i < len(users); i++ {
			if checked[users[i].Key] {
				continue
			}
			group := fsm.VolumeGroup(users[i], all)
			for _, u := range group {
				checked[u.Key] = true
			}
			p = checkGroup(s, group)
		}
		if p == nil && r.Kind == fsm.IntentUpdate {
			p = checkHandover(s, s.VolumeUsers(r.Spec.Name), users)
		}
	})
	return p
}

// checkHandover refuses to take a volume from a child that is not stopped and give it to another, as a rename
// does. A rollout could start the new user before it has stopped the old one.
func checkHandover(s *fsm.State, now, next []fsm.VolumeUser) *sup.Problem {
	uses := func(users []fsm.VolumeUser, child, volume sup.Key) bool {
		return slices.ContainsFunc(users, func(u fsm.VolumeUser) bool { return u.Key == child && slices.Contains(u.Volumes, volume) })
	}
	for _, old := range now {
		if c := s.Child(old.Key); c == nil || !old.Placed && !c.Wants && !c.Due && c.Why == 0 {
			continue
		}
		for _, volume := range old.Volumes {
			if uses(next, old.Key, volume) {
				continue
			}
			for _, u := range next {
				if slices.Contains(u.Volumes, volume) && !uses(now, u.Key, volume) {
					return &sup.Problem{Code: sup.CodeConflict, Supervisor: old.Key.Supervisor, Child: old.Key.Child, Detail: fmt.Sprintf(
						"%s would take volume %s from %s, and both could run at once; run `supnode stop %[3]s` first",
						u.Key, volume.Child, old.Key)}
				}
			}
		}
	}
	return nil
}

// checkGroup refuses a group that no node suits, whether it is up or not.
func checkGroup(s *fsm.State, group []fsm.VolumeUser) *sup.Problem {
	p := &sup.Problem{Code: sup.CodeConflict, Supervisor: group[0].Key.Supervisor, Child: group[0].Key.Child}
	var reasons []string
	nodes := slices.Collect(s.Nodes())
	for _, k := range group[0].Volumes { // the child may wait for a node that was removed
		if n := s.Volume(k).Node; n != "" && s.Node(n) == nil && len(group[0].Spec.Require) == 0 {
			nodes = append(nodes, &fsm.Node{Name: n})
		}
	}
	for _, n := range nodes {
		why := s.GroupRestriction(group, n)
		if why == "" {
			return nil
		} else if len(reasons) < maxVolumeReasons {
			reasons = append(reasons, fmt.Sprintf("%s: %s", n.Name, why))
		}
	}
	p.Detail = fmt.Sprintf(
		"no node suits %s and the children that share its volumes (%s); change their placement, or run `supnode volumes move`",
		group[0].Key, strings.Join(reasons, "; "))
	return p
}

// warnOfNewVolumes names the volumes that a manifest would create.
func (r *candidate) warnOfNewVolumes(s *fsm.State, users []fsm.VolumeUser) {
	named := map[sup.Key]bool{}
	for _, u := range users {
		for _, k := range u.Volumes {
			if s.Volume(k).Copy == "" && !named[k] {
				named[k] = true
				r.warn(warning.NewVolume, fmt.Sprintf("volume %s is new; it starts empty unless a node has a copy of it", k))
			}
		}
	}
}
