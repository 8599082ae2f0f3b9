package fsm

import (
	sup "github.com/supnode/supnode/supervisor"
)

// Like published ports, routes have no records and are derived from the specs. Admission gives each host
// and path one owner, and each host one source of certificates.

// mayRoute rejects children of supervisor n whose routes conflict with others or name a missing secret.
// own names the tree that an apply replaces, or is empty. The routes of that tree count as free.
func (s *State) mayRoute(n sup.Name, spec *sup.Spec, own sup.Name) *sup.Problem {
	owners, tls := map[string]sup.Key{}, map[string]string{}
	for k, c := range spec.Workers(n, sup.DeclaredWorkers) {
		if c.Route == nil {
			continue
		}
		if name := c.Route.Secret(); name != "" && s.Secret(name) == nil {
			return SecretNotFound(name)
		}
		for _, host := range c.Route.AllHosts() {
			owners[host+c.Route.Path], tls[host] = sup.Key{Supervisor: k.Supervisor, Child: c.ManifestID()}, c.Route.TLS
		}
	}
	if len(owners) == 0 {
		return nil
	}
	var first *sup.Problem // the conflict whose text sorts first, whatever the order of the records
	for of, c := range s.declared(publishing) {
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
			}
			if p != nil && (first == nil || p.Detail < first.Detail) {
				first = p
			}
		}
	}
	return first
}
