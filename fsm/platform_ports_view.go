package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Services is what nodes need in order to serve published ports and the names of siblings.
type Services struct {
	Ports []Service     `cbor:"1,keyasint,omitempty"` // by listen address
	Nodes []ServiceNode `cbor:"2,keyasint,omitempty"` // all members, unless there is nothing to serve

	Networks []Network `cbor:"30,keyasint,omitempty" since:"5"`
	Reserved []int     `cbor:"31,keyasint,omitempty" since:"5"` // ports that nodes must not assign, sorted

	Routes []Route `cbor:"10,keyasint,omitempty" since:"5"` // by name
	// Secrets tells when the secrets of the routes last changed. Nodes ask for the values separately.
	Secrets map[string]int64 `cbor:"11,keyasint,omitempty" since:"5"`

	// Stopped has the routes of stopped trees, by name. They have no backends, and no name that Routes has.
	Stopped []Route `cbor:"1740,keyasint,omitempty" since:"13"`
	// Bound has the sorted ports that commands use or publish, if there are stopped routes. Those yield their listeners.
	Bound []int `cbor:"1741,keyasint,omitempty" since:"13"`
}

// Service is a published port.
type Service struct {
	Listen   sup.ListenAddr `cbor:"1,keyasint"`
	Owner    sup.Key        `cbor:"2,keyasint"`           // a child or replica set
	Nodes    []sup.NodeName `cbor:"3,keyasint,omitempty"` // the members that listen, sorted
	Backends []Backend      `cbor:"4,keyasint,omitempty"`
}

// Backend is a started command behind a published port.
type Backend struct {
	Key   sup.Key         `cbor:"1,keyasint"`
	Inc   sup.Incarnation `cbor:"2,keyasint"`
	Node  sup.NodeName    `cbor:"3,keyasint"`
	Port  int             `cbor:"4,keyasint"`           // 0 is the command's PORT, which only its node knows
	Proxy bool            `cbor:"5,keyasint,omitempty"` // it expects a PROXY protocol header
	Ready bool            `cbor:"6,keyasint,omitempty"` // otherwise it is a last resort

	// Version is equal for the replicas of a sticky route that run the same command.
	Version uint64 `cbor:"1120,keyasint,omitempty" since:"9"`
}

// ServiceNode is a member's address.
type ServiceNode struct {
	Name sup.NodeName `cbor:"1,keyasint"`
	Addr string       `cbor:"2,keyasint"`
	Live bool         `cbor:"3,keyasint,omitempty"`
}

// Services returns the published ports. While an apply is in progress, they include both the old
// and the new ones.
func (s *State) Services() (t Services) {
	s.addRoutes(&t)
	services := map[sup.ListenAddr]*Service{}
	type nodesOf struct {
		listen sup.ListenAddr
		list   string
	}
	seen := map[nodesOf]bool{} // replicas repeat their set's list
	assigns := false           // whether any child lets its node choose its PORT
	for n, c := range s.declared(listening) {
		assigns = assigns || c.AssignsPort()
		for _, p := range c.Publish {
			if services[p.Listen] == nil {
				services[p.Listen] = &Service{Listen: p.Listen, Owner: sup.Key{Supervisor: n, Child: c.ManifestID()}}
			}
			var list strings.Builder
			for _, node := range p.Nodes {
				list.WriteString(string(node) + " ")
			}
			if key := (nodesOf{p.Listen, list.String()}); !seen[key] {
				seen[key] = true
				services[p.Listen].Nodes = append(services[p.Listen].Nodes, s.listeners(p)...)
			}
		}
	}
	if assigns {
		t.Reserved = s.reservedPorts()
	}
	t.Networks = s.networks()
	if len(services)+len(t.Networks) == 0 {
		return t
	}
	for sv := range s.supervisors.All() {
		s.addBackends(sv, services)
	}
	for _, listen := range slices.Sorted(maps.Keys(services)) {
		service := services[listen]
		slices.Sort(service.Nodes)
		service.Nodes = slices.Compact(service.Nodes)
		t.Ports = append(t.Ports, *service)
	}
	t.Nodes = s.serviceNodes()
	return t
}

func (s *State) serviceNodes() (nodes []ServiceNode) {
	for n := range s.Nodes() {
		nodes = append(nodes, ServiceNode{n.Name, n.Addr, n.Live()})
	}
	return nodes
}

// listeners returns the members that listen on a published port.
func (s *State) listeners(p sup.PublishedPort) (nodes []sup.NodeName) {
	for n := range s.Nodes() {
		if len(p.Nodes) == 0 && slices.Contains(n.Behaviors, sup.ExecBehavior) || slices.Contains(p.Nodes, n.Name) {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

// addBackends adds the running children of sv to the services whose ports they publish.
func (s *State) addBackends(sv *supervisor, services map[sup.ListenAddr]*Service) {
	next := map[sup.ChildID]sup.Publish{} // a child that does not restart gets its new ports at once
	if op := sv.record.Op; op != nil && op.Next != nil {
		for i := range op.Next.Children {
			if c := &op.Next.Children[i]; len(c.Publish) > 0 {
				next[c.ID] = c.Publish
			}
		}
	}
	if sv.replicas.publishers == 0 && len(next) == 0 {
		return
	}
	for c := range sv.children.All() {
		if c.Phase != Running || c.IsSupervisor() {
			continue
		}
		ports := slices.Concat(c.Spec.Publish, next[c.Key.Child])
		for i, p := range ports {
			if c.Spec.Bypasses(p) { // it gets the port when it loses its protection
				continue
			}
			port := cmp.Or(p.Port, c.Spec.Port)
			if (port != 0 || c.Spec.HasPort()) && !slices.ContainsFunc(ports[:i], func(q sup.PublishedPort) bool {
				return q.Listen == p.Listen
			}) {
				service := services[p.Listen]
				service.Backends = append(service.Backends, Backend{Key: c.Key, Inc: c.Inc, Node: c.Node,
					Port: port, Proxy: p.ProxyProtocol, Ready: !c.Disconnected() && !c.Unready()})
			}
		}
	}
}

// NewPorts checks the ports of children that are added to supervisor n, or that replace its tree if
// whole is set. It returns the published ports that they add or change, which only the nodes can
// check further.
func (s *State) NewPorts(n sup.Name, spec *sup.Spec, whole bool) (added Services, problem *sup.Problem) {
	published := publishedBy(n, spec)
	used := map[int]sup.ChildID{}
	for _, c := range spec.Workers(n, sup.DeclaredWorkers) {
		if c.Port != 0 {
			used[c.Port] = c.ID
		}
	}
	if len(published)+len(used) == 0 {
		return added, nil
	}
	current := map[sup.ListenAddr][]sup.NodeName{}
	scope, wanted := allSpecs, allMentions
	if len(published) == 0 {
		scope, wanted = publishing, mentionsOf(anyPublishedPort)
	}
	for of, c := range s.declaredWith(scope, wanted) {
		replaced, other := whole && TopLevel(of) == n, sup.Key{Supervisor: of, Child: c.ID}
		if k, ok := published[c.Port]; ok && !replaced {
			return added, invalidField("publish",
				"%s cannot publish port %d, because it is the port of %s; choose another port", k, c.Port, other)
		}
		for _, p := range c.Publish {
			if id, ok := used[p.Listen.Port()]; ok && !replaced {
				return added, invalidField("port",
					"child %q cannot use port %d, because %s publishes it; choose another port",
					id, p.Listen.Port(), other)
			}
			current[p.Listen] = p.Nodes
		}
	}
	for _, c := range spec.Workers(n, sup.DeclaredWorkers) {
		for _, p := range c.Publish {
			if nodes, ok := current[p.Listen]; problem == nil && !(ok && slices.Equal(nodes, p.Nodes)) {
				current[p.Listen] = p.Nodes
				added.Ports, added.Nodes = append(added.Ports, Service{Listen: p.Listen, Nodes: s.listeners(p)}), s.serviceNodes()
				problem = s.checkListeners(published[p.Listen.Port()], p, nodes)
			}
		}
	}
	return added, problem
}

// checkListeners rejects nodes that are unknown, unless the previous list, before, had them too. It also
// rejects nodes on which supnode itself uses the port.
func (s *State) checkListeners(k sup.Key, p sup.PublishedPort, before []sup.NodeName) *sup.Problem {
	for _, name := range p.Nodes {
		if s.Node(name) == nil && !slices.Contains(before, name) {
			return invalidField("publish.nodes", "%s cannot publish %s on node %q, which is not in the cluster", k, p.Listen, name)
		}
	}
	suffix := ":" + strconv.Itoa(p.Listen.Port())
	for _, name := range s.listeners(p) {
		if n := s.Node(name); strings.HasSuffix(n.Addr, suffix) || strings.HasSuffix(n.Admin, suffix) {
			return invalidField("publish",
				"%s cannot publish port %d, because node %s itself uses it; choose another port",
				k, p.Listen.Port(), name)
		}
	}
	return nil
}

// PortWarnings names the children of a manifest whose port is taken on a node that could run them,
// by a child of another tree or by the node itself.
func (s *State) PortWarnings(spec *sup.Spec) (warnings []string) {
	users := map[int]*Child{}
	for m := range levels(s.expanded(spec)) {
		for _, c := range m.Children {
			if c.Port == 0 {
				continue
			}
			c.Selector, c.MaxPerNode = cmp.Or(c.Selector, m.Selector, sup.LocalFirst), 0
			if c.PerNode { // one member stands for the set
				c.Selector = sup.LocalFirst
			}
			users[c.Port] = &Child{Key: sup.Key{Supervisor: m.Name, Child: c.ManifestID()}, Spec: new(c)}
		}
	}
	if len(users) == 0 {
		return nil
	}
	taken := func(port int, n *Node, by string) {
		if c := users[port]; c != nil && n != nil && len(warnings) < maxDrift && s.Ineligible(c, n) == "" {
			warnings = append(warnings,
				fmt.Sprintf("%s uses port %d, which %s uses on node %s; choose another port, or keep the child off that node",
					c.Key, port, by, n.Name))
			delete(users, port)
		}
	}
	for n := range s.Nodes() {
		for _, addr := range []string{n.Addr, n.Admin} {
			port, _ := strconv.Atoi(addr[strings.LastIndexByte(addr, ':')+1:])
			taken(port, n, "supnode itself")
		}
	}
	for sv := range s.supervisors.All() {
		if TopLevel(sv.record.Name) == spec.Name {
			continue
		}
		for c := range sv.children.All() {
			if users[c.Spec.Port] != nil {
				taken(c.Spec.Port, s.Node(cmp.Or(c.Node, c.LastNode)), c.Key.String())
			}
		}
	}
	return warnings
}

// ReplacedBackends returns the running commands that an apply or a rollback would stop, by their published ports.
func (s *State) ReplacedBackends(cmd Command) map[int][]Backend {
	apply := cmd.ApplyManifest
	if cmd.Rollback != nil {
		apply, _ = s.resolveRollback(cmd.Rollback) // Apply reports the problem
	}
	if apply == nil || apply.Scaled != nil {
		return nil
	}
	others := func(sv *supervisor) bool { return TopLevel(sv.record.Name) != apply.Spec.Name }
	services := s.only(slices.DeleteFunc(slices.Collect(s.supervisors.All()), others), nil).Services().Ports
	if len(services) == 0 {
		return nil
	}
	changes, _ := s.Changes(&apply.Spec)
	replaced := keySet{}
	for _, ch := range changes {
		if ch.Action != sup.ChangeSet {
			replaced[changedKey(apply.Spec.Name, ch)] = true
		}
	}
	backends := map[int][]Backend{}
	for _, service := range services {
		for _, b := range service.Backends {
			if c := s.Child(b.Key); s.runsReachably(c) && s.findUpwards(c, func(c *Child) bool { return replaced[c.Key] }) != nil {
				backends[service.Listen.Port()] = append(backends[service.Listen.Port()], b)
			}
		}
	}
	return backends
}
