package scopes

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	sup "github.com/supnode/supnode/supervisor"
)

// WithDefaults returns the scope of a new token, in which each empty list has what the token's apps hold now. The
// token can then roll back a deploy that has dropped one of those. A viewer needs no grants.
func (c *Checker) WithDefaults() auth.Scope {
	s := *c.scope
	if c.grant.Role != sup.RoleOperator {
		return s
	}
	held := c.held().describe()
	if len(s.Secrets) == 0 {
		// Listing the generated secrets would only fill the scope.
		s.Secrets = slices.DeleteFunc(held.Secrets, func(name string) bool { return s.HasApp(c.ownerOf(name)) })
		s.Uses = held.Uses
	}
	for _, list := range []struct{ given, held *[]string }{{&s.Hosts, &held.Hosts}, {&s.Ports, &held.Ports}, {&s.Names, &held.Names}} {
		if len(*list.given) == 0 {
			*list.given = *list.held
		}
	}
	s.Commands = s.Commands || c.held()[claim{kind: onCommand}]
	return s
}

// Reach describes what the token covers now. A viewer reaches only its apps and their volumes.
func (c *Checker) Reach() (r auth.Reach) {
	var secrets []string
	var volumes []fsm.Volume
	c.view(func(s *fsm.State) {
		volumes = s.Volumes("")
		for secret := range s.Secrets() {
			secrets = append(secrets, secret.Name)
		}
	})
	if c.grant.Role == sup.RoleOperator {
		r = c.held().describe()
		r.Secrets = slices.DeleteFunc(secrets, func(name string) bool { return !c.mayRead(name) })
		slices.Sort(r.Secrets)
	}
	r.Apps = slices.Sorted(maps.Keys(c.own()))
	for _, name := range r.Apps {
		if a := c.own()[name]; a.isLocked() {
			r.Locked = append(r.Locked, auth.Lock{App: name, Reason: a.lock})
		}
	}
	for _, v := range volumes {
		if c.scope.HasApp(v.Key.Supervisor) && v.Copy != "" {
			r.Volumes = append(r.Volumes, v.Key.String())
		}
	}
	slices.Sort(r.Volumes)
	return r
}

// describe lists the holdings in order.
func (h holdings) describe() (r auth.Reach) {
	var ports []int
	for _, c := range slices.SortedFunc(maps.Keys(h), compareClaims) {
		switch {
		case c.kind == onSecret:
			r.Secrets = append(r.Secrets, c.name)
		case c.kind == onSecretUse && c.field != "":
			r.Uses = append(r.Uses, c.use())
		case c.kind == onRoute && c.path == "":
			r.Hosts = append(r.Hosts, c.name)
		case c.kind == onName:
			r.Names = append(r.Names, c.name)
		case c.kind == onPort:
			ports = append(ports, c.port)
		}
	}
	r.Ports = portRanges(ports)
	return r
}

func compareClaims(a, b claim) int {
	return cmp.Or(
		cmp.Compare(a.name, b.name), cmp.Compare(a.port, b.port),
		cmp.Compare(a.field, b.field), cmp.Compare(a.registry, b.registry),
	)
}

// portRanges joins the neighbors in a sorted list of ports, as in 8080-8083.
func portRanges(ports []int) (ranges []string) {
	for len(ports) > 0 {
		n := 1
		for n < len(ports) && ports[n] == ports[0]+n {
			n++
		}
		text := strconv.Itoa(ports[0])
		if n > 1 {
			text += "-" + strconv.Itoa(ports[n-1])
		}
		ranges, ports = append(ranges, text), ports[n:]
	}
	return ranges
}
