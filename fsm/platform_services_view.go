package fsm

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// ServicesCache keeps the result of State.Services, which visits every child of every app. It holds each tree's
// share of the services, and computes only those of the trees that were edited. The zero value is an empty cache.
//
// Trees affect each other only through a host or a port that they have in common, and through the ports that their
// specs name. Anything else that Services reads must be a part of cacheInputs or a secret of a route. The combined
// property test compares the two results.
type ServicesCache struct {
	services Services
	inputs   cacheInputs
	edits    uint64              // the count of State.edited at the last update
	shares   map[sup.Name]*share // by top-level supervisor; nil if they are unknown
	secrets  map[string]*Secret  // those that services names; nil for one that does not exist
}

// cacheInputs is what the shares of all trees depend on. Records are immutable, so their pointers are compared.
type cacheInputs struct {
	state   *State // a snapshot replaces it
	version int
	cluster string
	nodes   []*Node
}

func (a *cacheInputs) equal(b *cacheInputs) bool {
	return a.state == b.state && a.version == b.version && a.cluster == b.cluster && slices.Equal(a.nodes, b.nodes)
}

// share is what one tree contributes to the services.
type share struct {
	own             Services // as if there were no other tree
	created         uint64   // decides the order of the trees
	assigns         bool     // a child lets its node choose its PORT
	reserved, bound []int
}

// Update returns State.Services, which the caller must not modify, and whether it may differ from the last result.
func (c *ServicesCache) Update(s *State) (_ Services, changed bool) {
	inputs := cacheInputs{state: s, version: s.version, cluster: s.cluster, nodes: slices.Collect(s.Nodes())}
	edited, complete := s.edited.since(c.edits)
	switch {
	case !complete || !inputs.equal(&c.inputs) || !c.hasSecretsOf(s) || len(c.services.Nodes) == 0:
		// In a cluster without services, this takes less time than the share of a large tree.
		c.services, c.shares, changed = s.Services(), nil, true
	case c.updateShares(s, edited):
		c.services, changed = c.merge(s), true
	}
	if changed {
		c.noteSecrets(s)
	}
	c.inputs, c.edits = inputs, s.edited.count
	return c.services, changed
}

// updateShares computes the shares of the edited trees, or all if they are unknown, and reports whether any differs.
func (c *ServicesCache) updateShares(s *State, edited map[sup.Name]bool) (changed bool) {
	if len(edited) == 0 {
		return false
	}
	if c.shares == nil {
		c.shares, changed = map[sup.Name]*share{}, true
		for sv := range s.supervisors.All() {
			edited[TopLevel(sv.record.Name)] = true
		}
		for t := range s.trees.All() {
			edited[t.Name] = true
		}
	}
	supervisors := map[sup.Name][]*supervisor{}
	for sv := range s.supervisors.All() {
		if top := TopLevel(sv.record.Name); edited[top] {
			supervisors[top] = append(supervisors[top], sv)
		}
	}
	for top := range edited { // any order: the shares are independent
		now := s.shareOf(top, supervisors[top])
		changed = changed || !reflect.DeepEqual(c.shares[top], now)
		c.shares[top] = now
		if now == nil {
			delete(c.shares, top)
		}
	}
	return changed
}

// only returns a state for reading that has just the given supervisors and trees.
func (s *State) only(supervisors []*supervisor, trees []*tree) *State {
	part := *s
	part.supervisors = ordered.NewMap(func(sv *supervisor) sup.Name { return sv.record.Name })
	part.trees = ordered.NewMap(func(t *tree) sup.Name { return t.Name })
	for _, sv := range supervisors {
		ordered.Add(&part.supervisors, sv)
	}
	for _, t := range trees {
		if t != nil {
			ordered.Add(&part.trees, t)
		}
	}
	return &part
}

// shareOf returns the share of the tree that has the given supervisors, or nil if it contributes nothing.
func (s *State) shareOf(top sup.Name, supervisors []*supervisor) *share {
	alone := s.only(supervisors, []*tree{s.trees.Get(top)})
	result := &share{own: alone.Services(), reserved: alone.reservedPorts(), bound: alone.boundPorts()}
	for _, c := range alone.declared(listening) {
		result.assigns = result.assigns || c.AssignsPort()
	}
	if len(result.own.Nodes)+len(result.reserved)+len(result.bound) == 0 && !result.assigns {
		return nil
	}
	if rec := s.Supervisor(top); rec != nil {
		result.created = rec.Created
	}
	return result
}

// merge puts the shares together. The trees that have a host or a port in common are computed again, together.
func (c *ServicesCache) merge(s *State) (t Services) {
	add := func(part *Services) {
		t.Ports, t.Networks = append(t.Ports, part.Ports...), append(t.Networks, part.Networks...)
		t.Routes, t.Stopped = append(t.Routes, part.Routes...), append(t.Stopped, part.Stopped...)
		if t.Secrets == nil && part.Secrets != nil {
			t.Secrets = map[string]int64{}
		}
		maps.Copy(t.Secrets, part.Secrets)
		if t.Nodes == nil {
			t.Nodes = part.Nodes
		}
	}
	joint := c.jointTrees()
	var assigns bool
	var reserved, bound []int
	for _, top := range slices.Sorted(maps.Keys(c.shares)) { // the routes then tend to be sorted too
		share := c.shares[top]
		assigns, reserved, bound = assigns || share.assigns, append(reserved, share.reserved...), append(bound, share.bound...)
		if !joint[top] {
			add(&share.own)
		}
	}
	if len(joint) > 0 {
		isAlone := func(sv *supervisor) bool { return !joint[TopLevel(sv.record.Name)] }
		supervisors := slices.DeleteFunc(slices.Collect(s.supervisors.All()), isAlone)
		trees := slices.DeleteFunc(slices.Collect(s.trees.All()), func(t *tree) bool { return !joint[t.Name] })
		add(new(s.only(supervisors, trees).Services()))
	}
	if assigns {
		t.Reserved = slices.Compact(slices.Sorted(slices.Values(reserved)))
	}
	if len(t.Stopped) > 0 {
		t.Bound = slices.Compact(slices.Sorted(slices.Values(bound)))
	}
	byName := func(a, b Route) int { return cmp.Compare(a.Host+a.Path, b.Host+b.Path) }
	slices.SortFunc(t.Routes, byName)
	slices.SortFunc(t.Stopped, byName)
	slices.SortFunc(t.Ports, func(a, b Service) int { return cmp.Compare(a.Listen, b.Listen) })
	slices.SortFunc(t.Networks, func(a, b Network) int {
		return cmp.Compare(ordered.Position(&s.supervisors, a.Supervisor), ordered.Position(&s.supervisors, b.Supervisor))
	})
	return t
}

// jointTrees returns the trees that have a host or a published address in common with another.
func (c *ServicesCache) jointTrees() map[sup.Name]bool {
	joint, owners := map[sup.Name]bool{}, make(map[string]sup.Name, len(c.shares))
	for top, share := range c.shares { // any order: the result is a set
		claim := func(name string) {
			if other, taken := owners[name]; taken && other != top {
				joint[top], joint[other] = true, true
			}
			owners[name] = top
		}
		for route := range share.own.allRoutes {
			claim(route.Host)
		}
		for i := range share.own.Ports {
			claim(string(share.own.Ports[i].Listen))
		}
	}
	return joint
}

// allRoutes yields the routes, also those of stopped trees.
func (t *Services) allRoutes(yield func(*Route) bool) {
	for _, routes := range [][]Route{t.Routes, t.Stopped} {
		for i := range routes {
			if !yield(&routes[i]) {
				return
			}
		}
	}
}

// noteSecrets records the secrets that a share may have read, also for a route that another tree hides.
func (c *ServicesCache) noteSecrets(s *State) {
	c.secrets = map[string]*Secret{ACMEAccount: s.Secret(ACMEAccount)}
	note := func(t *Services) {
		for route := range t.allRoutes {
			for _, name := range []string{route.Secret, route.PasswordSecret()} {
				if name != "" {
					c.secrets[name] = s.Secret(name)
				}
			}
		}
	}
	note(&c.services)
	for _, share := range c.shares { // any order: they fill a map
		note(&share.own)
	}
}

func (c *ServicesCache) hasSecretsOf(s *State) bool {
	for name, x := range c.secrets { // any order: all must match
		if s.Secret(name) != x {
			return false
		}
	}
	return true
}
