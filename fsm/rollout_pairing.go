package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A rolling update pairs the children that it removes with the new ones that take over their work (S49). A new
// child starts in the turn of the one that it replaces, as its heir, and that one returns if the heir fails.
// Removed children without an heir are parked (rollout_parking.go).

// pairing is the plan for the children that an apply removes and adds.
type pairing struct {
	heirs       map[sup.ChildID]sup.ChildID // by removed child
	parks       bool                        // the other removed children are parked rather than dropped
	unpartnered map[sup.ChildID]bool        // the manifest IDs of removed children whose work nothing is known to take over
	unpaired    []sup.ChildID               // the manifest IDs of new children that may do so all the same
}

// A unit is a child or replica set that an apply removes or adds, or the part of a set that it does.
type unit struct {
	id       sup.ChildID // the manifest ID
	first    keyedSpec
	children []sup.ChildID // those that can have an heir, or be one, in start order
	runs     bool          // a removed unit has a child that runs or is about to restart
	entrance []string      // its routes and published ports
	claims   []string      // its fixed ports, names and volumes
	program  []string      // one element, for uniformity
	partner  *unit         // the unit itself if its set is declared before and after
}

// pairChildren plans the apply that has just become sv's operation. parts has the children that it removes.
func (tx *txn) pairChildren(sv *supervisor, parts map[sup.ChildID]Part) pairing {
	if !sv.inRollingUpdate() {
		return pairing{}
	}
	if !tx.has(feature.SafeDeploys) {
		return sv.pairByPosition(parts)
	}
	removed, added := tx.removedUnits(sv, parts), sv.addedUnits()
	pairUnits(removed, added, func(u *unit) []string { return []string{string(u.id)} }, firstMatch)
	sv.markResizedSets(removed, added)
	pairUnits(removed, added, func(u *unit) []string { return u.entrance }, firstMatch)
	pairUnits(removed, added, func(u *unit) []string { return u.claims }, onlyMatch)
	pairUnits(removed, added, func(u *unit) []string { return u.program }, onlyMatch)
	separateRivals(removed, added)
	sv.separateRelocated(removed)
	tx.separateCrowded(sv, removed)
	tx.markContinuedServices(sv, removed, added)

	p := pairing{heirs: map[sup.ChildID]sup.ChildID{}, unpartnered: map[sup.ChildID]bool{}, parks: sv.record.Op.Scaled == nil}
	for _, old := range removed {
		switch {
		case old.partner == nil && old.runs:
			p.unpartnered[old.id] = true
		case old.partner != nil && old.partner != old:
			maps.Copy(p.heirs, tx.heirsOf(sv, old))
		}
	}
	for _, u := range added {
		if u.partner == nil && len(p.unpartnered) > 0 {
			p.unpaired = append(p.unpaired, u.id)
		}
	}
	return p
}

// heirsOf pairs the children of a unit with those of its partner, in order. A child's fixed port goes to its own
// heir, because the two must not remain side by side after a failure.
func (tx *txn) heirsOf(sv *supervisor, old *unit) map[sup.ChildID]sup.ChildID {
	heirs := map[sup.ChildID]sup.ChildID{}
	byPort, isTaken := map[int]sup.ChildID{}, map[sup.ChildID]bool{}
	for _, id := range old.partner.children {
		if port := sv.nextSpec(id).Port; port != 0 && tx.has(feature.LastCopy) {
			byPort[port] = id
		}
	}
	var others []sup.ChildID
	for _, id := range old.children {
		if heir := byPort[sv.children.Get(id).Spec.Port]; heir != "" && !isTaken[heir] {
			heirs[id], isTaken[heir] = heir, true
		} else {
			others = append(others, id)
		}
	}
	for _, heir := range old.partner.children {
		if len(others) > 0 && !isTaken[heir] {
			heirs[others[0]], others = heir, others[1:]
		}
	}
	return heirs
}

// removedUnits groups the children that an apply removes in turns.
func (s *State) removedUnits(sv *supervisor, parts map[sup.ChildID]Part) (units []*unit) {
	byID := map[sup.ChildID]*unit{}
	for c := range sv.children.All() {
		if parts[c.Key.Child] != partGone || c.Schedule != nil || c.passive() {
			continue
		}
		u := addToUnit(&units, byID, sv.record.Name, s.specWithNames(c))
		u.runs = u.runs || !c.isDown() && (c.Started() || c.Phase != Unplaced)
		if !c.Spec.PerNode && c.Phase != Unplaced {
			u.children = append(u.children, c.Key.Child)
		}
	}
	return units
}

// addedUnits groups the children that an apply adds, except for scheduled ones, and for the members of a
// per-node set whose ID the supervisor declares already. Those exist only once the manifest is adopted.
func (sv *supervisor) addedUnits() (units []*unit) {
	byID := map[sup.ChildID]*unit{}
	for _, id := range addedChildren(sv.record.Op.Changes) {
		spec := sv.nextSpec(id)
		if sv.children.Get(id) != nil || spec.Schedule != nil || spec.PerNode && sv.declaresEmptySet(spec.ReplicaOf) {
			continue
		}
		u := addToUnit(&units, byID, sv.record.Name, spec)
		if canBeHeir(spec) {
			u.children = append(u.children, id)
		}
	}
	return units
}

// addToUnit adds the traits of a child of supervisor n to its unit, which it creates if necessary.
func addToUnit(units *[]*unit, byID map[sup.ChildID]*unit, n sup.Name, spec *sup.ChildSpec) *unit {
	u := byID[spec.ManifestID()]
	if u == nil {
		u = &unit{id: spec.ManifestID(), program: []string{programOf(spec)}, entrance: entranceOf(n, spec)}
		u.first = keyedSpec{sup.Key{Supervisor: n, Child: spec.ID}, spec}
		byID[u.id], *units = u, append(*units, u)
	}
	u.claims = append(u.claims, claimsOf(n, spec)...)
	return u
}

// entranceOf returns the routes and published ports of a child of supervisor n, and of its descendants.
func entranceOf(n sup.Name, spec *sup.ChildSpec) (entrance []string) {
	for _, c := range spec.Workers(n, sup.DeclaredWorkers) {
		if c.Route != nil {
			for _, host := range c.Route.Hosts {
				entrance = append(entrance, host+c.Route.Path)
			}
		}
		for _, p := range c.Publish {
			entrance = append(entrance, fmt.Sprint(p.Listen.Port()))
		}
	}
	return entrance
}

// portClaim begins the claim of a fixed port.
const portClaim = "port "

// claimsOf returns the fixed ports, names and volumes of a child of supervisor n, and of its descendants.
func claimsOf(n sup.Name, spec *sup.ChildSpec) (claims []string) {
	for _, c := range spec.Workers(n, sup.DeclaredWorkers) {
		if c.Port != 0 {
			claims = append(claims, fmt.Sprint(portClaim, c.Port))
		}
		for _, name := range c.Names {
			claims = append(claims, "name "+name)
		}
		for _, volume := range volumeNames(c) {
			claims = append(claims, "volume "+string(volume))
		}
	}
	return claims
}

// markResizedSets keeps the replicas that a set gains or loses from being paired with other children.
func (sv *supervisor) markResizedSets(removed, added []*unit) {
	continues := map[sup.ChildID]bool{}
	for _, spec := range sv.targetSpecs() {
		if c := sv.children.Get(spec.ID); c != nil && spec.ReplicaOf != "" && c.Spec.ReplicaOf == spec.ReplicaOf {
			continues[spec.ReplicaOf] = true
		}
	}
	for _, u := range slices.Concat(removed, added) {
		if u.partner == nil && continues[u.id] {
			u.partner = u
		}
	}
}

// markContinuedServices finds the units without a partner whose service continues with several copies, as when a set
// becomes per_node. They are no singletons, so the new ones need not wait for the old ones, and stay after a failure.
func (s *State) markContinuedServices(sv *supervisor, removed, added []*unit) {
	for _, u := range slices.Concat(removed, added) {
		worker := &Child{Key: u.first.key, Spec: u.first.spec}
		if u.partner != nil || !s.isCopy(worker) {
			continue
		}
		svc := serviceOf(worker)
		own := sv.children.Get(worker.Key.Child)
		servesNow := own != nil && s.serves(own) || !isEmpty(filtered(s.otherCopies(svc, sv, worker), s.serves))
		stays := func(c *Child) bool { return c.Key.Supervisor == sv.record.Name && sv.nextDeclares(c.Key.Child) }
		leavesCopy := own != nil && !isEmpty(filtered(s.otherCopies(svc, sv, worker), stays))
		if declared, parallel, _ := s.declaredCopies(svc); servesNow && declared > parallel || leavesCopy && declared > 0 {
			u.partner = u
		}
	}
}

// The values of the last argument of pairUnits.
const (
	onlyMatch  = true // a trait counts only if one unit on each side has it
	firstMatch = false
)

// pairUnits makes partners of the free units that have a trait in common.
func pairUnits(removed, added []*unit, traits func(*unit) []string, mustBeUnique bool) {
	isFree := func(u *unit) bool { return u.partner == nil && len(u.children) > 0 }
	olds, news := unitsByTrait(removed, isFree, traits), unitsByTrait(added, isFree, traits)
	for _, old := range removed {
		for _, trait := range traits(old) {
			isAmbiguous := len(olds[trait]) > 1 || len(news[trait]) > 1
			if !isFree(old) || mustBeUnique && isAmbiguous {
				continue
			}
			if i := slices.IndexFunc(news[trait], isFree); i >= 0 {
				old.partner, news[trait][i].partner = news[trait][i], old
			}
		}
	}
}

// unitsByTrait lists the selected units that have each trait.
func unitsByTrait(units []*unit, selected func(*unit) bool, traits func(*unit) []string) map[string][]*unit {
	index := map[string][]*unit{}
	for _, u := range units {
		if !selected(u) {
			continue
		}
		for _, trait := range traits(u) {
			if list := index[trait]; len(list) == 0 || list[len(list)-1] != u {
				index[trait] = append(list, u)
			}
		}
	}
	return index
}

// separateRivals takes the partners from a removed and a new unit that share a claim, unless they are each other's.
// The removed one must stop before the new one starts, and only units without partners are ordered like that.
func separateRivals(removed, added []*unit) {
	claims := func(u *unit) []string { return u.claims }
	news := unitsByTrait(added, func(*unit) bool { return true }, claims)
	for _, old := range removed {
		for _, claim := range old.claims {
			for _, rival := range news[claim] {
				if rival != old.partner {
					old.separate()
					rival.separate()
				}
			}
		}
	}
}

// separateCrowded takes the partner from a removed set if that partner needs the fixed port of a replica that has no
// heir. A sub-supervisor into which the set moves would otherwise start while that replica still runs.
func (s *State) separateCrowded(sv *supervisor, removed []*unit) {
	for _, old := range removed {
		if old.partner == nil || !s.has(feature.LastCopy) {
			continue
		}
		isNeeded := func(claim string) bool { return slices.Contains(old.partner.claims, claim) }
		holdsNeeded := func(id sup.ChildID) bool {
			return slices.ContainsFunc(claimsOf(sv.record.Name, sv.children.Get(id).Spec), isNeeded)
		}
		if heirs := len(old.partner.children); slices.ContainsFunc(old.children[min(heirs, len(old.children)):], holdsNeeded) {
			old.separate()
		}
	}
}

// separate ends the pairing of u with another unit, if there is one.
func (u *unit) separate() {
	if u.partner != nil && u.partner != u {
		u.partner.partner, u.partner = nil, nil
	}
}

// canBeHeir reports whether a new child can take the place of a removed one: it keeps running, and does
// not belong to a particular node.
func canBeHeir(spec *sup.ChildSpec) bool {
	return !spec.IsJob() && spec.Schedule == nil && !spec.PerNode
}
