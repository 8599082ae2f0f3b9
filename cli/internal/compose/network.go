package compose

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	"github.com/supnode/supnode/cli/internal/compose/keys"
	"github.com/supnode/supnode/cli/internal/compose/networks"
	sup "github.com/supnode/supnode/supervisor"
)

// checkNetworks checks the declarations of the networks, and finds out whether they must be enforced.
func (c *converter) checkNetworks() {
	c.mergesNetworks = slices.ContainsFunc(c.services, func(s *service) bool { return s.accepts("networks") })
	all := c.configs()
	if !c.known.Version12 { // run --from can start these
		all = slices.AppendSeq(all, maps.Values(c.Project.config.DisabledServices))
	}
	c.isSeparated = !c.mergesNetworks && networks.Separate(c.Project.config, all)
	for _, s := range c.services {
		for _, name := range sortedKeys(s.config.Networks) {
			s.declared("networks", name)
			if driver := c.Project.config.Networks[name].Driver; driver != "" && driver != "bridge" && driver != "overlay" {
				s.blame(cause.NetworkDriver, name)
				c.refuse(c.At("networks", name, "driver"), "the network driver %.40q is not supported: %s", driver, keys.NoAddress)
			}
		}
	}
}

func (c *converter) configs() (all []types.ServiceConfig) {
	for _, s := range c.services {
		all = append(all, s.config)
	}
	return all
}

func (s *service) convertNetwork() {
	isInternal := !s.mergesNetworks && networks.IsInternal(s.Project.config, s.config)
	switch mode := s.config.NetworkMode; mode {
	case "", "bridge", "default":
		s.child.put("network", sup.NetworkPrivate)
		if s.isSeparated {
			s.child.set("networks", networks.Of(s.Project.config, s.config))
		}
		s.child.set("aliases", networks.Aliases(s.config, s.configs()))
		if !isInternal {
			s.convertPorts()
			break
		}
		s.child.put("network", sup.NetworkInternal)
		if len(s.config.Ports) > 0 {
			s.advise(s.place("ports"), "the ports of %s are not published, as under Docker, because its networks are internal", s.Name)
		}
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
	if servers, ok := networks.NameServers(s.Project.config, s.config); !ok {
		s.unsupported(s.place("dns"), "dns", "a name server needs a fixed IP address outside the project")
	} else if !isInternal && !s.accepts("dns") {
		s.child.set("dns", servers)
	}
}

func (s *service) convertPorts() {
	var publish []object
	anyAddress := "::"
	if s.known.Legacy { // the host's firewall may not cover IPv6
		anyAddress = "0.0.0.0"
	}
	for _, p := range s.config.Ports {
		at := s.Item(fmt.Sprint(p.Target), s.path("ports")...)
		first, _, isRange := strings.Cut(p.Published, "-")
		switch {
		case classify.IsHTTP3(p, s.config.Ports) && !s.accepts("udp"):
			s.warn(at, "port 443/udp of %s is not published, so browsers use its TCP port instead of HTTP/3", s.Name)
			continue
		case p.Protocol != "" && p.Protocol != "tcp":
			s.unsupported(s.Item(p.Protocol, s.path("ports")...), p.Protocol, "ports can publish only TCP")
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
	s.isServed = len(publish) > 0
}
