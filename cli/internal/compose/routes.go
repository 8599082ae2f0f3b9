package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	"github.com/supnode/supnode/cli/internal/compose/proxylabels"
)

// convertRoute combines the route of x-supnode, --route and the labels for a proxy.
func (s *service) convertRoute() {
	if !s.readsLabels {
		return
	}
	written := s.extra["route"]
	r := proxylabels.Read(s.Project.config, s.config).Route(proxylabels.Request{
		Written: written, Flag: s.routes[s.Name], Accepted: s.accepts(proxylabels.AcceptWord), OnlyProtection: s.known.Version12,
		NeedsPort: s.config.NetworkMode != "host" && s.extra["container_port"] == nil,
	})
	at := s.place("labels")
	if written != nil {
		at = s.place(extension, "route")
	}
	needsVariables := proxylabels.IsOpenIfEmpty // a written route replaces the other labels
	if written == nil || len(r.Refusals) > 0 {  // an unset variable is the likely cause
		needsVariables = proxylabels.IsRouting
	}
	isOther := func(e entry) bool { return !needsVariables(cmp.Or(e.Key, e.Value).Value) }
	for _, labels := range slices.Concat(s.Find(s.path("labels")...), s.Find(s.path("deploy", "labels")...)) {
		s.checkUnset(slices.DeleteFunc(labels.Scalars(), isOther))
	}
	for _, text := range r.Refusals {
		s.refuse(at, "%s", text)
	}
	for _, text := range r.Warnings {
		s.advise(at, "%s", text)
	}
	if r.IsAcceptable {
		s.blame(cause.Unsupported, proxylabels.AcceptWord)
	}
	if r.Users != "" {
		r.Fields["password"] = s.secret(at, s.Name+".users", "the passwords of "+s.Name, []byte(r.Users))
	}
	if r.Unconfirmed.Hosts != nil {
		s.Unconfirmed[s.Name] = r.Unconfirmed
	}
	if r.Fields != nil {
		s.extra["route"] = r.Fields
	}
	s.isServed = s.isServed || r.Fields != nil || len(r.Refusals) > 0
}

// checkExternalNetworks refuses a project that only its former proxy could reach.
func (c *converter) checkExternalNetworks() {
	attached := map[string][]*service{}
	for _, s := range c.services {
		for _, name := range s.externalNetworks {
			attached[name] = append(attached[name], s)
		}
	}
	for _, name := range sortedKeys(attached) {
		at, members := c.At("networks", name, "external"), attached[name]
		if slices.ContainsFunc(members, func(s *service) bool { return s.isServed || s.accepts(cause.ExternalWord) }) {
			c.advise(at, "the other containers on the external network %s are cut off from this project, "+
				"which is reached only at its routes and published ports", name)
			continue
		}
		var flags []string
		for _, s := range members {
			flags = append(flags, fmt.Sprintf("--route %s=HOST:%s", s.Name, classify.PortOrPlaceholder(s.config)))
		}
		members[0].blame(cause.Unsupported, cause.ExternalWord)
		c.refuse(at, "network %s is external, and no label names a host that the cluster could serve in place of its proxy; "+
			"pass %s, or add %s to x-supnode.accept if nothing needs to reach the project",
			name, strings.Join(flags, " or "), cause.ExternalWord)
	}
}
