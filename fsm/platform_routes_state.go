package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Like published ports, routes have no records and are derived from the specs. Admission gives each host
// and path one owner, and each host one source of certificates.

// routeSecrets returns the names of the secrets that a route needs. r may be nil.
func routeSecrets(r *sup.Route) (names []string) {
	for _, name := range []string{r.Secret(), r.PasswordSecret()} {
		if name != "" {
			names = append(names, name)
		}
	}
	return names
}

// hasRoute reports whether the tree of a top-level supervisor has a route, even if it is stopped.
func (s *State) hasRoute(top sup.Name) bool {
	for n, c := range s.declared(publishing) {
		if c.Route != nil && TopLevel(n) == top {
			return true
		}
	}
	t := s.trees.Get(top)
	return t != nil && len(t.KeptRoutes) > 0
}

// mayRoute rejects children of supervisor n whose routes conflict with others or name a missing secret.
// own names the tree that an apply replaces, or is empty. The routes of that tree count as free.
func (s *State) mayRoute(n sup.Name, spec *sup.Spec, own sup.Name, assumedSecrets ...string) *sup.Problem {
	owners, tls := map[string]sup.Key{}, map[string]string{}
	var routes []*sup.Route // one for each owner
	var hosts mentions
	for k, c := range spec.Workers(n, sup.DeclaredWorkers) {
		if c.Route == nil {
			continue
		}
		if p := s.checkSecrets(routeSecrets(c.Route), assumedSecrets...); p != nil {
			return p
		}
		if !slices.ContainsFunc(c.Route.Hosts, func(host string) bool { return owners[host+c.Route.Path] == k }) {
			routes = append(routes, c.Route)
		}
		for _, host := range c.Route.AllHosts() {
			hosts.add(host)
			owners[host+c.Route.Path], tls[host] = sup.Key{Supervisor: k.Supervisor, Child: c.ManifestID()}, c.Route.TLS
		}
	}
	if len(owners) == 0 {
		return nil
	}
	var first *sup.Problem // the conflict whose text sorts first, whatever the order of the records
	for of, c := range s.declaredWith(publishing, hosts) {
		if c.Route == nil || TopLevel(of) == own {
			continue
		}
		holder := sup.Key{Supervisor: of, Child: c.ManifestID()}
		for _, host := range c.Route.AllHosts() {
			var p *sup.Problem
			if k, taken := owners[host+c.Route.Path]; taken {
				p = invalidField("route",
					"%s cannot have the route %s%s, because %s has it; choose another host or path",
					k, host, c.Route.Path, holder)
			} else if wanted, shared := tls[host]; shared && wanted != c.Route.TLS {
				p = invalidField("route", "%s serves %s with tls: %s; all routes of a host need the same", holder, host, c.Route.TLS)
			} else if shared {
				p = checkProtection(routes, c.Route, holder)
			}
			if p != nil && (first == nil || p.Detail < first.Detail) {
				first = p
			}
		}
	}
	return first
}

// checkProtection rejects routes that are open below the protected route of holder, and those that protect a path
// above its open one.
func checkProtection(routes []*sup.Route, held *sup.Route, holder sup.Key) *sup.Problem {
	for _, r := range routes {
		if host := r.Undercuts(held); host != "" {
			return invalidField("route",
				"%s would be open although %s is protected; give it a password or allow too, or write password: off",
				host+r.Path, host+held.Path)
		}
		if host := held.Undercuts(r); host != "" {
			return invalidField("route",
				"%s cannot be protected while %s has the open route %s; first give that route a password, allow or password: off",
				host+r.Path, holder, host+held.Path)
		}
	}
	return nil
}
