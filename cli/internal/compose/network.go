package compose

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	"github.com/supnode/supnode/cli/internal/compose/keys"
	"github.com/supnode/supnode/cli/internal/compose/proxylabels"
	sup "github.com/supnode/supnode/supervisor"
)

// checkNetworks refuses networks whose isolation would be lost, unless the project accepts that.
func (c *converter) checkNetworks() {
	const remedy = keys.OneNetwork + ", with access to the internet; to accept that, add networks to x-supnode.accept"
	waived := slices.ContainsFunc(c.services, func(s *service) bool { return s.accepts("networks") })
	separated := false
	for i, s := range c.services {
		for _, name := range sortedKeys(s.config.Networks) {
			s.declared("networks", name)
			switch n := c.Project.config.Networks[name]; {
			case n.Driver != "" && n.Driver != "bridge" && n.Driver != "overlay":
				s.blame(cause.NetworkDriver, name)
				c.refuse(c.at("networks", name, "driver"), "the network driver %.40q is not supported: %s", n.Driver, keys.OneNetwork)
			case waived:
			case n.Internal:
				s.blame(cause.InternalNetwork, name)
				c.refuse(c.at("networks", name, "internal"), "network %s is internal, but %s", name, remedy)
			case bool(n.External):
				s.blame(cause.ExternalNetwork, name)
				c.refuse(c.at("networks", name, "external"), "network %s is external, but %s", name, remedy)
			}
		}
		for _, other := range c.services[:i] {
			shared := slices.ContainsFunc(sortedKeys(s.config.Networks), func(name string) bool {
				_, has := other.config.Networks[name]
				return has
			})
			if !shared && !waived && !separated && s.config.NetworkMode+other.config.NetworkMode == "" {
				separated = true
				s.blame(cause.Separated, other.Name)
				c.refuse(s.place("networks"), "networks separate %s from %s, but %s", s.Name, other.Name, remedy)
			}
		}
	}
}

func (s *service) convertNetwork() {
	if route := s.extra["route"]; route != nil && !s.inactive && !s.accepts(proxylabels.AcceptWord) {
		// It has no cause, because the proposed override must not open the service.
		if why := proxylabels.Refusal(s.Project.config, s.config, route); why != "" {
			s.refuse(s.place(extension, "route"), "%s", why)
		}
	}
	switch mode := s.config.NetworkMode; mode {
	case "", "bridge", "default":
		s.child.put("network", "private")
		s.child.set("aliases", s.aliases())
		s.convertPorts()
		s.completeRoute()
	case "host":
		if !s.known.Version11 {
			s.child.put("network", sup.NetworkHost)
		}
		if len(s.config.Ports) > 0 {
			s.warn(s.place("ports"), "ports is ignored on the host's network, as in Compose")
		}
		if !s.isPinned() {
			s.warn(s.place("network_mode"), "%s listens only on the node that runs it, which can change", s.Name)
		}
	default:
		s.blame(cause.NetworkMode, mode)
		s.refuse(s.place("network_mode"), "network_mode %.100q is not supported: a container has the project's network or the host's", mode)
	}
}

// aliases returns the other names under which Docker's resolver would know the service.
func (s *service) aliases() []string {
	names := []string{s.config.ContainerName}
	for _, n := range s.config.Networks {
		if n != nil {
			names = append(names, n.Aliases...)
		}
	}
	hostname := s.config.Hostname
	for _, other := range s.services {
		for _, link := range other.config.Links {
			if target, alias, _ := strings.Cut(link, ":"); target == s.Name {
				names = append(names, alias)
			}
		}
		// Host names need not be unique, unlike aliases.
		if other != s && slices.Contains([]string{other.Name, other.config.Hostname, other.config.ContainerName},
			hostname) || hostname == "localhost" {
			hostname = ""
		}
	}
	names = slices.DeleteFunc(append(names, hostname), func(name string) bool { return name == "" || strings.EqualFold(name, s.Name) })
	slices.Sort(names)
	return slices.Compact(names)
}

func (s *service) convertPorts() {
	var publish []object
	anyAddress := "::"
	if s.known.Legacy { // the host's firewall may not cover IPv6
		anyAddress = "0.0.0.0"
	}
	for _, p := range s.config.Ports {
		at := s.item(fmt.Sprint(p.Target), s.path("ports")...)
		first, _, isRange := strings.Cut(p.Published, "-")
		switch {
		case classify.IsHTTP3(p, s.config.Ports) && !s.accepts("udp"):
			s.warn(at, "port 443/udp of %s is not published, so browsers use its TCP port instead of HTTP/3", s.Name)
			continue
		case p.Protocol != "" && p.Protocol != "tcp":
			s.unsupported(s.item(p.Protocol, s.path("ports")...), p.Protocol, "ports can publish only TCP")
			continue
		case first == "" || first == "0":
			s.warn(at, "port %d of %s is not published: give it a fixed port on the host, or use supnode forward", p.Target, s.Name)
			continue
		case isRange:
			s.warn(at, "port %d of %s is published only at %s, which reaches all replicas", p.Target, s.Name, first)
		}
		publish = append(publish, object{{"listen", net.JoinHostPort(cmp.Or(p.HostIP, anyAddress), first)}, {"port", p.Target}})
	}
	s.child.set("publish", publish)
}

// completeRoute gives the route of x-supnode the service's only port. Otherwise the node would assign PORT.
func (s *service) completeRoute() {
	route, _ := s.extra["route"].(map[string]any)
	if host, ok := s.extra["route"].(string); ok {
		route = map[string]any{"hosts": []string{host}}
	}
	if route == nil || route["port"] != nil || s.extra["container_port"] != nil {
		return
	}
	port := classify.OnlyPort(s.config)
	if port == 0 {
		s.refuse(s.place(extension, "route"),
			"the route needs the container's port; write route: {hosts: [HOST], port: PORT}, or list one port in expose")
		return
	}
	route["port"] = port
	s.extra["route"] = route
}
