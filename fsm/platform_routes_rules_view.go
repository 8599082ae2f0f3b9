package fsm

import (
	"cmp"
	"maps"
	"path"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Guard decides which requests of a route reach a replica. It holds the route's backends, so that a program that
// drops the field finds none, and answers with status 503.
type Guard struct {
	Password    string        `cbor:"1,keyasint,omitempty"` // the name of a secret
	Allow       sup.AllowList `cbor:"2,keyasint,omitempty"`
	Maintenance *Maintenance  `cbor:"3,keyasint,omitempty"`
	Backends    []Backend     `cbor:"4,keyasint,omitempty"`
	// Starting has the replicas of a protected route that get no requests yet, but may already listen.
	Starting []Backend `cbor:"5,keyasint,omitempty"`
}

// Replicas returns the backends of a route, with or without a guard.
func (r *Route) Replicas() []Backend {
	if r.Guard != nil {
		return r.Guard.Backends
	}
	return r.Backends
}

// IsProtected reports whether the route has a password or a list of allowed clients.
func (r *Route) IsProtected() bool {
	return r.Guard != nil && (r.Guard.Password != "" || len(r.Guard.Allow) > 0)
}

// PasswordSecret returns the name of the secret that holds the route's passwords, or "".
func (r *Route) PasswordSecret() string {
	if r.Guard == nil {
		return ""
	}
	return r.Guard.Password
}

// InMaintenance reports whether visitors get a maintenance notice.
func (r *Route) InMaintenance() bool { return r.Guard != nil && r.Guard.Maintenance != nil }

// routeDraft is a Route while the specs that declare it are merged.
type routeDraft struct {
	Route
	// rules has the merged password, allow, compress and headers. Its other fields mean nothing.
	rules    sup.Route
	disputed bool // the specs have different rules
}

func sameRules(a, b *sup.Route) bool {
	return a.Password == b.Password && a.Compress == b.Compress && slices.Equal(a.Allow, b.Allow) && maps.Equal(a.Headers, b.Headers)
}

// protectLike gives the draft the password and the allowed clients of r, but never removes either.
func (d *routeDraft) protectLike(r *sup.Route) {
	d.rules.Password = cmp.Or(r.PasswordSecret(), d.rules.Password, r.Password)
	if len(r.Allow) > 0 {
		d.rules.Allow = r.Allow
	}
}

// settleRules decides the rules of the routes whose specs differ, as they do during an apply and after one that has
// failed. The manifest that the operator wants wins, but an open spec never beats a protected one.
func (s *State) settleRules(drafts map[string]*routeDraft) {
	var trees []sup.Name
	for _, d := range drafts { // any order: the trees have different routes
		if top := TopLevel(d.Owner.Supervisor); d.disputed && !slices.Contains(trees, top) {
			trees = append(trees, top)
		}
	}
	for _, top := range trees {
		for _, c := range s.trees.Get(top).wantedManifest().Workers(top, sup.DeclaredWorkers) {
			if c.Route == nil {
				continue
			}
			for _, host := range c.Route.AllHosts() {
				if d := drafts[host+c.Route.Path]; d != nil && d.disputed {
					d.protectLike(c.Route)
					d.rules.Compress, d.rules.Headers = c.Route.Compress, c.Route.Headers
				}
			}
		}
	}
}

// wantedManifest returns the manifest that is being applied, or else the last revision, which may be packed. t may be nil.
func (t *tree) wantedManifest() *sup.Spec {
	switch {
	case t == nil:
		return nil
	case t.Pending == nil && len(t.Revisions) > 0:
		return t.lastRevision().Spec
	}
	return t.Pending
}

// protection returns the rules that protect a draft, or nil. Admission refuses an open route below a protected one, but an
// apply passes through such states, and can fail in one. The route then has the protection of the nearest path.
func (d *routeDraft) protection(drafts map[string]*routeDraft) *sup.Route {
	for at := d.Path; ; at = path.Dir(at) {
		above := drafts[d.Host+at]
		switch {
		case above == nil, above != d && above.Redirect != "":
		case above.rules.IsProtected():
			return &above.rules
		case above == d && d.rules.Password == sup.PasswordOff:
			return nil
		}
		if at == path.Dir(at) {
			return nil
		}
	}
}

// setRules completes a route, except for its backends. protection may be nil.
func (s *State) setRules(r *Route, rules, protection *sup.Route) {
	r.Compress, r.Headers = rules.Compress, rules.Headers
	var guard Guard
	if protection != nil {
		guard.Password, guard.Allow = protection.PasswordSecret(), protection.Allow
	}
	if t := s.trees.Get(TopLevel(r.Owner.Supervisor)); t != nil {
		guard.Maintenance = t.Maintenance
	}
	if protection.IsProtected() || guard.Maintenance != nil {
		r.Guard = new(guard)
	}
}

// stoppedRoutes returns the routes that stopped trees keep, unless live has them. secrets has the secret of each host.
func (s *State) stoppedRoutes(live map[string]*routeDraft, secrets hostSecrets) []Route {
	routes := map[string]Route{}
	for t := range s.trees.All() {
		for _, kept := range t.KeptRoutes {
			spec := kept.Route
			for i, host := range spec.AllHosts() {
				_, isKept := routes[host+spec.Path]
				if isKept || live[host+spec.Path] != nil || slices.Contains(kept.Claimed, host) {
					continue
				}
				r := newRoute(kept.Owner, spec, i, secrets)
				r.Nodes = slices.Sorted(slices.Values(s.listeners(sup.PublishedPort{Nodes: spec.Nodes})))
				// No password reveals anything here, and its secret may be gone.
				s.setRules(&r, spec, &sup.Route{Allow: spec.Allow})
				routes[r.Name()] = r
			}
		}
	}
	return slices.SortedFunc(maps.Values(routes), func(a, b Route) int { return cmp.Compare(a.Name(), b.Name()) })
}

// boundPorts returns the sorted ports of the hosts on which commands and published ports listen.
func (s *State) boundPorts() (ports []int) {
	for _, c := range s.declared(static) {
		if c.Port != 0 {
			ports = append(ports, c.Port)
		}
		for _, p := range c.Publish {
			ports = append(ports, p.Listen.Port())
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
