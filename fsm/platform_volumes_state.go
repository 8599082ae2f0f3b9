package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A child starts on its volume's current data, or it does not start. The constraint in this file sends it
// to the right node. Safety rests on OpenVolumes, which the child's node commits before each start. A user
// is a child that mounts a volume, and a group here is the users that must share a node because they share
// volumes.

// Volume returns the record of a volume, which has only its key if there is none.
func (s *State) Volume(k sup.Key) Volume {
	if i, ok := slices.BinarySearchFunc(s.volumes, k, compareVolume); ok {
		return *s.volumes[i]
	}
	return Volume{Key: k}
}

// Volumes returns the records of a top-level supervisor's volumes, or of all if n is empty.
func (s *State) Volumes(n sup.Name) (volumes []Volume) {
	for _, v := range s.volumes {
		if n == "" || v.Key.Supervisor == n {
			volumes = append(volumes, *v)
		}
	}
	return volumes
}

// VolumesOn returns the volumes whose current copy is on a node, as SUPERVISOR/NAME.
func (s *State) VolumesOn(n sup.NodeName) (names []string) {
	for _, v := range s.volumes {
		if v.Node == n && v.Copy != "" {
			names = append(names, v.Key.String())
		}
	}
	return names
}

// isStateful returns Child.Stateful for a spec.
func (s *State) isStateful(spec *sup.ChildSpec) bool {
	return s.has(feature.VolumeDefaults) && spec.HasNamedVolume()
}

// VolumeUser is a worker that has named volumes.
type VolumeUser struct {
	Key     sup.Key
	Spec    *sup.ChildSpec
	Volumes []sup.Key
	Pin     sup.NodeName // from its own selector or an inherited one
	Placed  bool         // it holds a slot, so it may be running
}

// volumeUsersIn appends the users among the children of n, at any depth. sel is the selector of n.
func volumeUsersIn(users []VolumeUser, n sup.Name, sel *sup.Selector, children ...sup.ChildSpec) []VolumeUser {
	for i := range children {
		c, own := &children[i], sel
		if c.Selector != nil {
			own = c.Selector
		}
		if c.Supervisor != nil {
			if c.Supervisor.Selector != nil {
				own = c.Supervisor.Selector
			}
			users = volumeUsersIn(users, n.Sub(c.ID), own, c.Supervisor.Children...)
		} else if volumes := VolumesOf(n, c); len(volumes) > 0 {
			u := VolumeUser{Key: sup.Key{Supervisor: n, Child: c.ID}, Spec: c, Volumes: volumes}
			if own != nil && own.Pinned() {
				u.Pin = own.Node
			}
			users = append(users, u)
		}
	}
	return users
}

// VolumeUsersOf returns the users in a manifest.
func VolumeUsersOf(spec *sup.Spec) []VolumeUser {
	return volumeUsersIn(nil, spec.Name, spec.Selector, spec.Children...)
}

// VolumeUsers returns the users in the tree of supervisor n, with their current specs.
func (s *State) VolumeUsers(n sup.Name) (users []VolumeUser) {
	sv := s.supervisors.Get(n)
	if sv == nil {
		return nil
	}
	sel := new(sv.record.selector())
	for held := range sv.specs(currentSpecs | unaddedSpecs) {
		placed := held.child != nil && held.child.Phase != Unplaced
		switch c := held.spec; {
		case c.Supervisor != nil && placed:
			users = append(users, s.VolumeUsers(n.Sub(c.ID))...)
		case c.Supervisor != nil:
			users = volumeUsersIn(users, n, sel, *c)
		case len(VolumesOf(n, c)) > 0:
			users = volumeUsersIn(users, n, sel, *c)
			users[len(users)-1].Placed = placed
		}
	}
	return users
}

// VolumeGroup returns first and the users that share volumes with it, directly or through others. They
// all run on one node.
func VolumeGroup(first VolumeUser, users []VolumeUser) []VolumeUser {
	group, joined, shared := []VolumeUser{first}, map[sup.Key]bool{first.Key: true}, map[sup.Key]bool{}
	for i := 0; i < len(group); i++ {
		for _, v := range group[i].Volumes {
			if shared[v] {
				continue
			}
			shared[v] = true
			for _, u := range users {
				if !joined[u.Key] && slices.Contains(u.Volumes, v) {
					group, joined[u.Key] = append(group, u), true
				}
			}
		}
	}
	return group
}

// GroupRestriction explains why a group of users cannot run on a node, or returns "".
func (s *State) GroupRestriction(group []VolumeUser, n *Node) string {
	for _, u := range group {
		if why := s.boundElsewhere(u.Volumes, n.Name); why != "" {
			return why
		}
	}
	for _, u := range group {
		if u.Pin != "" && u.Pin != n.Name {
			return fmt.Sprintf("%s, which has volume %s, is pinned to %s", u.Key, u.Volumes[0].Child, u.Pin)
		} else if why := u.Spec.Unmet(n.Tag); why != "" {
			return fmt.Sprintf("it does not suit %s, which has volume %s: %s", u.Key, u.Volumes[0].Child, why)
		}
	}
	return ""
}

func (s *State) boundElsewhere(volumes []sup.Key, n sup.NodeName) string {
	for _, k := range volumes {
		if v := s.Volume(k); v.Node != "" && v.Node != n {
			return fmt.Sprintf("volume %s is on %s", k.Child, v.Node)
		}
	}
	return ""
}

// volumeHome returns the node of a child's first bound volume, or "".
func (s *State) volumeHome(c *Child) sup.NodeName {
	for _, k := range VolumesOf(c.Key.Supervisor, c.Spec) {
		if v := s.Volume(k); v.Node != "" {
			return v.Node
		}
	}
	return ""
}

// VolumeRestriction explains why a child's volumes keep it off a node, or returns "". The rest of its
// group matters only until one of its own volumes is bound.
func (s *State) VolumeRestriction(c *Child, n *Node) string {
	volumes := VolumesOf(c.Key.Supervisor, c.Spec)
	if len(volumes) == 0 || slices.ContainsFunc(volumes, func(k sup.Key) bool { return s.Volume(k).Node != "" }) {
		return s.boundElsewhere(volumes, n.Name)
	}
	top := TopLevel(c.Key.Supervisor)
	var users []VolumeUser
	var project bool
	// The pending manifest also has the users that have yet to be added.
	if t := s.trees.Get(top); t != nil && t.Pending != nil && t.startMode() != startResume {
		users, project = VolumeUsersOf(t.Pending), t.Pending.Compose
	} else if rec := s.Supervisor(top); rec != nil {
		users, project = s.VolumeUsers(top), rec.Spec.Compose
	}
	group := VolumeGroup(VolumeUser{Key: c.Key, Spec: c.Spec, Volumes: volumes}, users)
	if project && c.Spec.Selector == nil && c.Phase == Unplaced && !s.Selector(c).Pinned() {
		group = s.projectGroup(c, group, users)
	}
	if why := s.GroupRestriction(group, n); why != "" || c.Phase != Unplaced {
		return why
	}
	for _, u := range group[1:] { // follow a peer that is about to bind, unless c has failed on its node
		peer := s.Child(u.Key)
		if peer == nil || peer.Phase != Placed {
			continue
		}
		if project && peer.Node == n.Name {
			break // the peers may be on several nodes, so the first one decides
		}
		mayFollow := peer.Node != n.Name && !slices.Contains(c.Avoid, peer.Node)
		if mayFollow && len(VolumesOf(peer.Key.Supervisor, peer.Spec)) > 0 &&
			s.GroupRestriction(group, s.Node(peer.Node)) == "" {
			return fmt.Sprintf("%s, which has volume %s, is starting on %s", u.Key, u.Volumes[0].Child, peer.Node)
		}
	}
	return ""
}

// projectGroup extends the group of c to the users in its Compose project, because each further node with a
// volume is one whose loss stops the application. It leaves out a user if no node that is up would suit
// them all, so the rule never keeps c from starting.
func (s *State) projectGroup(c *Child, group, users []VolumeUser) []VolumeUser {
	nodes := slices.DeleteFunc(slices.Collect(s.Nodes()), func(n *Node) bool {
		return n.Status != MemberUp || slices.Contains(c.Avoid, n.Name) || s.GroupRestriction(group, n) != ""
	})
	for _, u := range users {
		suitable := slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return s.GroupRestriction([]VolumeUser{u}, n) != "" })
		if len(suitable) > 0 && u.Key != c.Key {
			group, nodes = append(group, u), suitable
		}
	}
	return group
}

var volumeConstraint = constraint{
	class: func(_ *State, c *Child) string {
		if len(VolumesOf(c.Key.Supervisor, c.Spec)) == 0 {
			return ""
		}
		return fmt.Sprint(c.Key, c.Spec.Mounts(), c.Avoid)
	},
	excludes: (*State).VolumeRestriction,
}

// VolumeHandover explains why a placed child must not open its volumes yet, or returns "". If a rollout
// takes a volume from one child and gives it to another, neither starts while the other holds a slot. Each
// asks after its own placement, so the later of the two sees the earlier.
func (s *State) VolumeHandover(c *Child) string {
	top := TopLevel(c.Key.Supervisor)
	t := s.trees.Get(top)
	if t.manifest() == nil || t.Pending == nil || t.startMode() == startResume {
		return ""
	}
	last, next := VolumeUsersOf(t.manifest()), VolumeUsersOf(t.Pending)
	// change is 1 if a child gains a volume, and -1 if it loses it.
	change := func(c *Child, volume sup.Key) (n int) {
		uses := func(u VolumeUser) bool {
			return u.Key.Supervisor == c.Key.Supervisor && u.Spec.ManifestID() == c.Spec.ManifestID() && slices.Contains(u.Volumes, volume)
		}
		if slices.ContainsFunc(next, uses) {
			n++
		}
		if slices.ContainsFunc(last, uses) {
			n--
		}
		return n
	}
	for _, volume := range VolumesOf(top, c.Spec) {
		own := change(c, volume)
		if own == 0 {
			continue
		}
		for other := range s.On(c.Node) {
			holds := other.Phase == Stopping || slices.Contains(VolumesOf(other.Key.Supervisor, other.Spec), volume)
			if holds && change(other, volume) == -own {
				return fmt.Sprintf("volume %s is being handed over, and %s still has it; run `supnode stop %[2]s` first", volume, other.Key)
			}
		}
	}
	return ""
}

// LastManifest returns the last manifest that was applied successfully to a top-level supervisor, or nil.
func (s *State) LastManifest(n sup.Name) *sup.Spec { return s.trees.Get(n).manifest() }

// MayHideVolumes returns the absent nodes that may hold copies of which the state knows nothing: the
// servers that have never registered and, if the state was ever restored, all nodes that are down or
// were lost.
func (s *State) MayHideVolumes() (nodes []sup.NodeName) {
	for _, server := range s.servers {
		nodes = append(nodes, server.Node)
	}
	for _, f := range s.former {
		nodes = append(nodes, f.Lost...)
	}
	nodes = slices.DeleteFunc(nodes, func(n sup.NodeName) bool { return s.Node(n) != nil })
	for n := range s.Nodes() {
		if s.gen > 1 && !n.Live() { // each restore raises the generation
			nodes = append(nodes, n.Name)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
