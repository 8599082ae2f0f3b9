package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A manifest is validated as a whole before it is proposed. The rules that relate children to each
// other are repeated here for start_child, whose siblings are known only when it is applied.

func invalidField(field, format string, args ...any) *sup.Problem {
	return sup.InvalidSpec([]sup.FieldError{{Location: field, Message: fmt.Sprintf(format, args...)}})
}

// specsOf returns the spec of a child or an empty set, or the specs of a set's replicas in any order.
func (sv *supervisor) specsOf(id sup.ChildID) (specs []*sup.ChildSpec) {
	if c := sv.children.Get(id); c != nil {
		return append(specs, c.Spec)
	}
	for member := range sv.replicas.members[id] { // any order: callers test all of them
		specs = append(specs, sv.children.Get(member).Spec)
	}
	for i, empty := range sv.record.Spec.EmptySets {
		if empty.Spec.ID == id && specs == nil {
			return append(specs, &sv.record.Spec.EmptySets[i].Spec)
		}
	}
	return specs
}

// checkSiblings rejects a new child whose ID, ports or dependencies conflict with existing children.
func (s *State) checkSiblings(sv *supervisor, spec *sup.ChildSpec) *sup.Problem {
	if !s.has(feature.SiblingChecks) {
		return nil
	}
	if set := sv.setClaiming(spec.ID); set != "" {
		return &sup.Problem{
			Code: sup.CodeDuplicateChild, Supervisor: sv.record.Name, Child: spec.ID,
			Detail: fmt.Sprintf("the ID %q belongs to the replica set %q of supervisor %q; use another ID, or scale the set",
				spec.ID, set, sv.record.Name),
		}
	}
	for _, id := range spec.After { // checkAfter covers the dependencies that are not replica sets
		if slices.ContainsFunc(sv.specsOf(id), func(c *sup.ChildSpec) bool { return c.PerNode }) {
			return invalidField("after", "%q has per_node and cannot be a dependency", id)
		}
		unfit := func(c *sup.ChildSpec) bool { return c.Schedule != nil || c.Restart == sup.Temporary }
		if sv.children.Get(id) == nil && slices.ContainsFunc(sv.specsOf(id), unfit) {
			return invalidField("after", "the replica set %q is temporary or scheduled and cannot be a dependency", id)
		}
	}
	if sv.reaches(spec.After, spec.ID) {
		return invalidField("after", "%q would wait for itself through its dependencies; remove one of them", spec.ID)
	}
	if p := cmp.Or(sv.checkEmptyDependents(spec), sv.checkAliases(spec)); p != nil && s.has(feature.SafeDeploys) {
		return p
	}
	if sv.replicas.dependents > 0 && (spec.Schedule != nil || spec.Restart == sup.Temporary) {
		for c := range sv.children.All() {
			if slices.Contains(c.Spec.After, spec.ID) {
				return invalidField("id", "%q starts after %q, which therefore cannot be temporary or scheduled", c.Key.Child, spec.ID)
			}
		}
	}
	return s.checkSiblingPorts(sv.record.Name, spec)
}

// checkEmptyDependents rejects a new child that cannot be the dependency of a set without replicas.
func (sv *supervisor) checkEmptyDependents(spec *sup.ChildSpec) *sup.Problem {
	for _, set := range sv.record.Spec.EmptySets {
		if slices.Contains(set.Spec.After, spec.ID) && (spec.Schedule != nil || spec.Restart == sup.Temporary) {
			return invalidField("id", "%q starts after %q, which therefore cannot be temporary or scheduled", set.Spec.ID, spec.ID)
		}
	}
	return nil
}

// checkAliases rejects a new child that would share a host name with a sibling. No manifest lists a one-off command.
func (sv *supervisor) checkAliases(spec *sup.ChildSpec) *sup.Problem {
	if spec.OneOff || len(spec.Aliases)+sv.replicas.aliased+len(sv.record.Spec.EmptySets) == 0 {
		return nil
	}
	check := func(other *sup.ChildSpec) *sup.Problem {
		for _, pair := range [][2]*sup.ChildSpec{{spec, other}, {other, spec}} {
			for _, alias := range pair[0].Aliases {
				isAlias := func(name string) bool { return strings.EqualFold(name, alias) }
				if isAlias(string(pair[1].ManifestID())) || slices.ContainsFunc(pair[1].Aliases, isAlias) {
					return invalidField("aliases", "%.100q is already a name of child %q", alias, other.ManifestID())
				}
			}
		}
		return nil
	}
	var p *sup.Problem
	for c := range sv.children.All() {
		p = cmp.Or(p, check(c.Spec))
	}
	for i := range sv.record.Spec.EmptySets {
		p = cmp.Or(p, check(&sv.record.Spec.EmptySets[i].Spec))
	}
	return p
}

// checkSiblingPorts rejects a new child of n if its tree already uses or publishes one of the child's
// ports.
func (s *State) checkSiblingPorts(n sup.Name, spec *sup.ChildSpec) *sup.Problem {
	if spec.Port == 0 && len(spec.Publish) == 0 && spec.Route == nil && spec.Supervisor == nil {
		return nil
	}
	if p := s.mayPublish(n, &sup.Spec{Children: []sup.ChildSpec{*spec}}, ""); p != nil {
		return p
	}
	ports, published := map[int]bool{}, map[int]bool{}
	for _, c := range spec.Workers(n, sup.ListedWorkers) {
		if c.Port != 0 {
			ports[c.Port] = true
		}
		for _, p := range c.Publish {
			published[p.Listen.Port()] = true
		}
	}
	top := s.supervisors.Get(TopLevel(n))
	if len(published) > 0 {
		if other := cmp.Or(s.portUser(top, published), s.declaredPortUser(n, published)); other != nil {
			return invalidField("publish", "port %d is the port of child %q; publish another port", other.Port, other.ID)
		}
	}
	if len(ports) == 0 {
		return nil
	}
	if other := cmp.Or(s.portUser(top, ports), s.declaredPortUser(n, ports)); other != nil {
		return invalidField("port", "port %d overlaps with child %q; choose another port", other.Port, other.ID)
	}
	lowest := 0 // so that the message does not depend on the order of records
	for of, c := range s.declared(publishing) {
		for _, p := range c.Publish {
			if at := p.Listen.Port(); ports[at] && TopLevel(of) == top.record.Name && (lowest == 0 || at < lowest) {
				lowest = at
			}
		}
	}
	if lowest != 0 {
		return invalidField("port", "port %d is published by supervisor %q; choose another port", lowest, top.record.Name)
	}
	return nil
}

// setClaiming returns the replica set that is named id, or whose range of replicas includes id.
// It returns "" if there is none, and id itself if a child already has that ID.
func (sv *supervisor) setClaiming(id sup.ChildID) sup.ChildID {
	if sv.specsOf(id) != nil {
		return id
	}
	set, n := splitReplicaID(id)
	for member := range sv.replicas.members[set] { // any order: the result is the same
		if _, number := splitReplicaID(member); n <= number {
			return set
		}
	}
	return ""
}

// splitReplicaID returns the set and number of an ID such as web.2, and zero values for other IDs.
func splitReplicaID(id sup.ChildID) (set sup.ChildID, n int) {
	name, digits, _ := strings.CutLast(string(id), ".")
	n, _ = strconv.Atoi(digits)
	if n < 1 || strconv.Itoa(n) != digits {
		return "", 0
	}
	return sup.ChildID(name), n
}

// reaches reports whether target is among the given dependencies or, transitively, theirs.
func (sv *supervisor) reaches(after []sup.ChildID, target sup.ChildID) bool {
	seen := map[sup.ChildID]bool{}
	for queue := slices.Clone(after); len(queue) > 0; queue = queue[1:] {
		if queue[0] == target {
			return true
		}
		for _, spec := range sv.specsOf(queue[0]) {
			for _, id := range spec.After {
				if !seen[id] {
					seen[id], queue = true, append(queue, id)
				}
			}
		}
	}
	return false
}

// declaredPortUser returns a child that a sub-supervisor of n declares with one of the ports, or nil.
// Even if that child was terminated, it starts again with its sub-supervisor. While the start of n is
// planned, n has no record, and so no terminated children.
func (s *State) declaredPortUser(n sup.Name, ports map[int]bool) *sup.ChildSpec {
	sv := s.supervisors.Get(n)
	if sv == nil || !s.has(feature.DeclaredPorts) {
		return nil
	}
	for c := range sv.children.All() {
		if !c.IsSupervisor() || c.Why == WhyTerminate {
			continue
		}
		for _, worker := range c.Spec.Workers(n, sup.ListedWorkers) {
			if ports[worker.Port] {
				return worker
			}
		}
	}
	return nil
}

// earlierReplicaOn returns the ID of c's set with the first of the ports that belongs to a replica before c, or nil.
// Even if that replica was terminated, the set's count includes it.
func earlierReplicaOn(c *sup.ChildSpec, ports map[int]bool) (first *sup.ChildSpec) {
	if c.Port == 0 || c.ReplicaOf == "" || c.PerNode {
		return nil
	}
	_, number := splitReplicaID(c.ID)
	for port := range ports { // any order: a minimum
		if port > c.Port-number && port < c.Port && (first == nil || port < first.Port) {
			first = &sup.ChildSpec{ID: c.ReplicaOf, Port: port}
		}
	}
	return first
}

// portUser returns the first child in the tree of sv that has one of the ports, or nil.
func (s *State) portUser(sv *supervisor, ports map[int]bool) (user *sup.ChildSpec) {
	for set := range sv.perNodeSets() { // it may have no members yet
		if ports[set.Port] {
			return set
		}
	}
	for c := range sv.children.All() {
		switch {
		case c.Why == WhyTerminate:
		case c.IsSupervisor() && c.Phase == Running:
			user = s.portUser(s.subtree(c), ports)
		case c.Schedule != nil && ports[c.LatestSpec().Port] && s.has(feature.SafeDeploys): // its next run has the port
			return c.LatestSpec()
		default:
			for _, worker := range c.Spec.Workers(c.Key.Supervisor, sup.ListedWorkers) {
				if ports[worker.Port] {
					return worker
				}
				if missing := earlierReplicaOn(worker, ports); missing != nil && s.has(feature.SafeDeploys) {
					return missing
				}
			}
		}
		if user != nil {
			break
		}
	}
	return user
}
