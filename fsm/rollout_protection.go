package fsm

import (
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// KeepProtection returns the manifest that a rollback to a revision applies, and the children whose routes keep the
// password or the allow of the current specs. A rollback undoes a release, and must not open a site as a side effect.
// It modifies neither argument.
func KeepProtection(revision, current *sup.Spec) (_ sup.Spec, kept []sup.Key, _ *sup.Problem) {
	routes, isProtected := routesByChild{}, false
	for k, c := range current.Workers(revision.Name, sup.DeclaredWorkers) {
		if c.Route != nil && (len(routes) == 0 || routes[len(routes)-1].child != k) {
			routes, isProtected = append(routes, childRoute{k, c.Route}), isProtected || c.Route.IsProtected()
		}
	}
	if !isProtected {
		return *revision, nil, nil
	}
	spec := revision.Clone()
	for k, c := range spec.Workers(spec.Name, sup.DeclaredWorkers) {
		now := routes.successorOf(k, c.Route)
		if now == nil {
			continue
		}
		route := *c.Route
		if now.PasswordSecret() != "" && route.PasswordSecret() == "" || route.Password == "" && !route.IsProtected() {
			route.Password = now.Password // which may be off, below a protected path
		}
		if len(route.Allow) == 0 {
			route.Allow = now.Allow
		}
		isUnchanged := route.Password == c.Route.Password && slices.Equal(route.Allow, c.Route.Allow)
		if c.Route = &route; isUnchanged || !route.IsProtected() {
			continue
		}
		if isMapped := c.HasOwnNetwork() && !c.IsPrivate(); isMapped || slices.ContainsFunc(c.Publish, c.Bypasses) {
			return sup.Spec{}, nil, conflict(k, "the revision would serve %s at a port of the hosts, without the password or allow "+
				"of its route; get its manifest with `supnode sup export --revision`, correct it, and apply it", k)
		}
		if !slices.Contains(kept, k) {
			kept = append(kept, k)
		}
	}
	return spec, kept, nil
}

type childRoute struct {
	child sup.Key
	route *sup.Route
}

type routesByChild []childRoute

// successorOf returns the route whose protection an earlier route of a child must keep, or nil. That is the child's own
// route if it is protected, or else the one that now serves the earlier route's requests. earlier may be nil.
func (all routesByChild) successorOf(child sup.Key, earlier *sup.Route) (found *sup.Route) {
	if earlier == nil {
		return nil
	}
	for _, r := range all {
		if r.child == child && r.route.IsProtected() {
			return r.route
		}
		sharesHost := slices.ContainsFunc(earlier.Hosts, func(host string) bool { return slices.Contains(r.route.Hosts, host) })
		covers := sharesHost && strings.HasPrefix(earlier.Path+"/", strings.TrimSuffix(r.route.Path, "/")+"/")
		isNearer := found == nil || len(r.route.Path) > len(found.Path) || r.route.Path == found.Path && r.route.IsProtected()
		if covers && isNearer {
			found = r.route
		}
	}
	return found
}
