package supervisor

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Network selects the network of a container (docs/guides/names.md).
type Network string

// The values of Network.
const (
	// NetworkPrivate is a network of the container's own. It accepts connections only from siblings and
	// published ports, and reaches the siblings by name. It is the default of a container without a port.
	NetworkPrivate Network = "private"
	// NetworkInternal is like NetworkPrivate, but the container can connect only to its siblings.
	NetworkInternal Network = "internal"
	// NetworkHost is the network of the node. The cluster stores it as a spec without a network.
	NetworkHost Network = "host"
)

// IsPrivate reports whether n is NetworkPrivate or NetworkInternal.
func (n Network) IsPrivate() bool { return n == NetworkPrivate || n == NetworkInternal }

// DefaultNetwork is the name of the network of a child that lists none in ExecArgs.Networks.
const DefaultNetwork = "default"

// Limits of one child.
const (
	maxAliases     = 16
	maxNetworks    = 32
	maxNameServers = 8
)

// maxAlias is the longest name in the DNS.
const maxAlias = 253

var aliasSyntax = regexp.MustCompile(`^\w[\w.-]*$`)

// IsPrivate reports whether the child is a container with NetworkPrivate or NetworkInternal.
func (c *ChildSpec) IsPrivate() bool { return c.command().network().Network.IsPrivate() }

// Networks returns the names of the networks in which the child meets its siblings.
func (c *ChildSpec) Networks() []string {
	if names := c.command().networks(); len(names) > 0 {
		return names
	}
	return []string{DefaultNetwork}
}

// HasOwnNetwork reports whether the child is a container that does not use the host's network.
func (c *ChildSpec) HasOwnNetwork() bool {
	n := c.command().network()
	return n.Network.IsPrivate() || n.ContainerPort != 0
}

// LacksNetwork reports whether the child is a container with neither a network nor a port. In a request, that
// selects a private network. In a stored spec, it stands for the host's.
func (c *ChildSpec) LacksNetwork() bool {
	return c.Port == 0 && c.Supervisor == nil && c.anyCommand().network().Network == "" && len(c.Images()) > 0
}

// WithNetworks returns a copy of the manifest in which choose has replaced the network of each container that lacks one
// or names the host's. An empty result removes the field.
func (s Spec) WithNetworks(choose func(Key, *ChildSpec) Network) Spec {
	s = s.Clone()
	walker{scope: AllWorkers, edits: true}.spec(s.Name, &s, func(k Key, c *ChildSpec) bool {
		if named := c.anyCommand().network().Network; named == NetworkHost || c.LacksNetwork() {
			if n := choose(k, c); n != named {
				c.setNetwork(n)
			}
		}
		return true
	})
	return s
}

// execNetwork validates the field network.
func (v *validator) execNetwork(o *object, a *ExecArgs) {
	switch {
	case !o.given("network") || o.bad["network"]:
	case !o.given("image"):
		o.wrong("network", "network requires image")
	case !a.Network.IsPrivate() && a.Network != NetworkHost:
		o.wrong("network", "%.100q is not a network; use private, internal or host", string(a.Network))
	}
	if len(a.Networks) > maxNetworks {
		o.wrong("networks", "%d networks exceed the limit of %d", len(a.Networks), maxNetworks)
	} else if i := slices.IndexFunc(a.Networks, isNoNetworkName); i >= 0 {
		o.wrong("networks", "%.100q cannot be the name of a network; use letters, digits, dots, hyphens and underscores", a.Networks[i])
	}
	switch i := slices.IndexFunc(a.DNS, isNoNameServer); {
	case len(a.DNS) > maxNameServers:
		o.wrong("dns", "%d name servers exceed the limit of %d", len(a.DNS), maxNameServers)
	case i >= 0:
		o.wrong("dns", "%.100q cannot be a name server; use an IP address other than a loopback address", a.DNS[i])
	case len(a.DNS) > 0 && a.Network == NetworkInternal:
		o.wrong("dns", "a container with network: internal reaches no name server; remove dns")
	}
}

func isNoNetworkName(name string) bool { return len(name) > maxAlias || !aliasSyntax.MatchString(name) }

// isNoNameServer refuses the addresses that would mean the node itself, because it forwards a container's queries.
func isNoNameServer(text string) bool {
	addr, err := netip.ParseAddr(text)
	return err != nil || addr.Zone() != "" || addr.IsLoopback() || addr.Unmap().IsUnspecified()
}

// network validates the fields of a child that depend on its command's network.
func (v *validator) network(at string, c ChildSpec, a *ExecArgs) {
	switch {
	case a.Network.IsPrivate() && c.Port != 0:
		v.add(at+"port",
			"a private container has no port on the host; use container_port instead, and publish it if clients outside its supervisor need it")
	case a.Network == NetworkHost && a.ContainerPort != 0:
		v.add(at+"args[0].container_port", "a container on the host's network has no container_port; use port instead")
	case len(a.Networks) > 0 && (a.Network == NetworkHost || c.Port != 0):
		v.add(at+"args[0].networks", "networks requires a private container; remove port or network: host")
	}
}

// aliases validates the aliases of one child.
func (v *validator) aliases(at string, c ChildSpec) {
	switch {
	case len(c.Aliases) == 0:
		return
	case v.inTemplate:
		v.add(at+"aliases", "a template cannot have aliases; use a child with a count")
	case len(c.Aliases) > maxAliases:
		v.add(at+"aliases", "%d aliases exceed the limit of %d", len(c.Aliases), maxAliases)
	case !c.HasPort() && !c.HasOwnNetwork() && !c.LacksNetwork():
		v.add(at+"aliases", "siblings cannot connect to this child; give it a port or network: private")
	}
	for i, alias := range c.Aliases {
		if len(alias) > maxAlias || !aliasSyntax.MatchString(alias) || strings.EqualFold(alias, "localhost") {
			v.add(fmt.Sprintf("%saliases[%d]", at, i),
				"%.100q cannot be an alias; use a host name of letters, digits, dots, hyphens and underscores, other than localhost", alias)
		}
	}
}

// distinctAliases refuses an alias that also names a sibling. Host names ignore case.
func (v *validator) distinctAliases(at string, children []ChildSpec) {
	if !slices.ContainsFunc(children, func(c ChildSpec) bool { return len(c.Aliases) > 0 }) {
		return
	}
	setOf := func(c ChildSpec) ChildID { // the export of a set whose replicas differ lists them one by one
		set, _ := c.ID.nthOf()
		return cmp.Or(set, c.ID)
	}
	owners := map[string]ChildID{}
	for _, c := range children {
		owners[strings.ToLower(string(c.ID))] = setOf(c)
	}
	for i, c := range children {
		for j, alias := range c.Aliases {
			name := strings.ToLower(alias)
			if other := owners[name]; other != "" && other != setOf(c) {
				v.add(fmt.Sprintf("%schildren[%d].aliases[%d]", at, i, j), "%.100q is already a name of child %q", alias, other)
			}
			owners[name] = setOf(c)
		}
	}
}

// mappedPortWarning returns a warning if a container is published only to local clients, but the
// network can reach it anyway.
func (c ChildSpec) mappedPortWarning(name string) string {
	public := func(p PublishedPort) bool { return !p.Listen.AddrPort().Addr().IsLoopback() }
	if c.Port == 0 || len(c.Publish) == 0 || slices.ContainsFunc(c.Publish, public) || !c.HasOwnNetwork() {
		return ""
	}
	return fmt.Sprintf(
		"%q is published only on loopback, but its port %d is open on every address of the host; remove port",
		name, c.Port)
}
