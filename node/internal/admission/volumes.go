package admission

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/warning"
	sup "github.com/supnode/supnode/supervisor"
)

// maxVolumeReasons bounds the nodes that a refusal lists.
const maxVolumeReasons = 8

// checkVolumes refuses children whose volumes cannot be on one node, and new volumes that would hide data.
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
			p = r.checkNewVolumes(s, users)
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
						"%s would take volume %s from %s, and both could run at once; run `supnode stop %[3]s` first", u.Key, volume.Child, old.Key)}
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
	p.Detail = fmt.Sprintf("no node suits %s and the children that share its volumes (%s); change their placement, or run `supnode volumes move`",
		group[0].Key, strings.Join(reasons, "; "))
	return p
}

// checkNewVolumes names the volumes that a manifest would create. Unless the request allows it, it refuses
// one that takes the place of a mount with data.
func (r *candidate) checkNewVolumes(s *fsm.State, users []fsm.VolumeUser) *sup.Problem {
	named := map[sup.Key]bool{}
	for _, u := range users {
		for _, m := range u.Spec.Mounts() {
			k := fsm.VolumeKey(u.Key.Supervisor, m.Volume)
			if m.Volume == "" {
				continue
			}
			old := r.replacedMount(s, u, m)
			if s.Volume(k).Copy != "" {
				if old != "" {
					r.warn(warning.NewVolume, fmt.Sprintf("%s gets volume %s in place of %s, and does not see what was written there", u.Key, k, old))
				} else if target := r.formerTarget(s, u, m); target != "" {
					r.warn(warning.NewVolume, fmt.Sprintf("%s gets volume %s at %s, so what it wrote to %s is no longer there", u.Key, k, m.Target, target))
				}
				continue
			}
			if !named[k] {
				named[k] = true
				r.warn(warning.NewVolume, fmt.Sprintf("volume %s is new; it starts empty unless a node has a copy of it", k))
			}
			if apply := r.Command.ApplyManifest; old != "" && r.mode != Drift && (apply == nil || !apply.NewVolumes) {
				return &sup.Problem{Code: sup.CodeConflict, Supervisor: u.Key.Supervisor, Child: u.Key.Child, Detail: fmt.Sprintf(
					"%s would get the new volume %s in place of %s; import the data with `supnode volumes import`, "+
						"or apply with --new-volumes to start empty", u.Key, k, old)}
			}
		}
	}
	return nil
}

// formerTarget returns the path at which the last manifest gave u the volume of m, if u now has no mount there.
func (r *candidate) formerTarget(s *fsm.State, u fsm.VolumeUser, m sup.Mount) string {
	for k, c := range s.LastManifest(r.Spec.Name).Workers(r.Spec.Name, sup.DeclaredWorkers) {
		if k.Supervisor != u.Key.Supervisor || k.Child != u.Spec.ManifestID() || m.Target == "" {
			continue
		}
		for _, old := range c.Mounts() {
			if old.Volume == m.Volume && !slices.ContainsFunc(u.Spec.Mounts(), func(now sup.Mount) bool { return now.Target == old.Target }) {
				return old.Target
			}
		}
	}
	return ""
}

// replacedMount returns the volume or host path that the last manifest mounted where u now has m, if u has
// lost it, no child has it any longer, or m would hide a part of it. Otherwise it returns "".
func (r *candidate) replacedMount(s *fsm.State, u fsm.VolumeUser, m sup.Mount) string {
	mounts := func(c *sup.ChildSpec, old sup.Mount) bool {
		return slices.ContainsFunc(c.Mounts(), func(m sup.Mount) bool { return m.Volume == old.Volume && m.HostPath == old.HostPath })
	}
	for k, c := range s.LastManifest(r.Spec.Name).Workers(r.Spec.Name, sup.DeclaredWorkers) {
		same := k.Supervisor == u.Key.Supervisor && k.Child == u.Spec.ManifestID()
		if same && slices.Contains(c.Mounts(), m) || !same && s.Volume(fsm.VolumeKey(u.Key.Supervisor, m.Volume)).Copy != "" {
			continue // the mount is unchanged, or it has data and this is another child
		}
		for _, old := range c.Mounts() {
			hasData := strings.HasPrefix(old.HostPath, "/") || s.Volume(fsm.VolumeKey(k.Supervisor, old.Volume)).Copy != ""
			if hasData && same && old.Target != "" && strings.HasPrefix(m.Target, old.Target+"/") {
				return "a directory of " + cmp.Or(old.HostPath, string(old.Volume))
			}
			if !hasData || old.Target != m.Target && old.Target != "" && m.Target != "" {
				continue
			}
			kept := mounts(u.Spec, old)
			if !same {
				for _, other := range r.Spec.Workers(r.Spec.Name, sup.DeclaredWorkers) {
					kept = kept || mounts(other, old)
				}
			}
			if !kept {
				return cmp.Or(old.HostPath, string(old.Volume))
			}
		}
	}
	return ""
}
