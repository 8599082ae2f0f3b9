package fsm

import (
	"maps"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Network is what the private containers of one supervisor can reach by name.
type Network struct {
	Supervisor sup.Name  `cbor:"1,keyasint"`
	Clients    []Backend `cbor:"2,keyasint,omitempty"` // the private containers that are placed, running or stopping
	Siblings   []Sibling `cbor:"3,keyasint,omitempty"` // by ID
	// Joined has the names of the networks of each client and sibling, by ID. It is empty if all of them are only
	// in the default one.
	Joined map[sup.ChildID][]string `cbor:"4,keyasint,omitempty" since:"13"`
}

// Reaches reports whether a client shares a network with a sibling.
func (n *Network) Reaches(client, sibling sup.ChildID) bool {
	isShared := func(name string) bool { return slices.Contains(n.Joined[sibling], name) }
	return len(n.Joined) == 0 || slices.ContainsFunc(n.Joined[client], isShared)
}

// Sibling is a child or replica set that accepts connections from a Network.
type Sibling struct {
	ID       sup.ChildID      `cbor:"1,keyasint"`
	Aliases  []string         `cbor:"2,keyasint,omitempty"` // sorted
	Backends []SiblingBackend `cbor:"3,keyasint,omitempty"`
	// Settled is set if no replica is being started or replaced, so that clients have nothing to wait for.
	Settled bool `cbor:"4,keyasint,omitempty" since:"7"`
	// LaunchedAt is the latest wall time at which a replica began to run, unless that followed a crash. The
	// replica may not listen yet.
	LaunchedAt int64 `cbor:"5,keyasint,omitempty" since:"7"`
}

// Names returns the sibling's host names.
func (s Sibling) Names() []string {
	others := slices.DeleteFunc(slices.Clone(s.Aliases), func(alias string) bool { return alias == string(s.ID) })
	return append([]string{string(s.ID)}, others...)
}

// SiblingBackend is a command of a Sibling that is starting or running.
type SiblingBackend struct {
	Backend Backend `cbor:"1,keyasint"`
	// AllPorts is set for a container with its own network, which is reached at the requested port.
	AllPorts bool `cbor:"2,keyasint,omitempty"`
	// Declared is the port of the set's first replica, which clients use for every replica. A connection
	// to it goes to Backend.Port. If Declared is 0, a connection to any port does.
	Declared int `cbor:"3,keyasint,omitempty"`
}

// networks returns the networks that have a client.
func (s *State) networks() (networks []Network) {
	for sv := range s.supervisors.All() {
		if sv.replicas.privates == 0 {
			continue
		}
		if n := sv.network(); len(n.Clients) > 0 {
			networks = append(networks, n)
		}
	}
	return networks
}

func (sv *supervisor) network() Network {
	rec := sv.record
	n := Network{Supervisor: rec.Name}
	siblings := map[sup.ChildID]*Sibling{}
	// During a rollout, a child is in the networks of both its specs, so that the order of the steps cuts off nobody.
	joined, isSeparated := map[sup.ChildID][]string{}, false
	join := func(id sup.ChildID, c *sup.ChildSpec) {
		for _, name := range c.Networks() {
			if !slices.Contains(joined[id], name) {
				joined[id] = append(joined[id], name)
			}
			isSeparated = isSeparated || name != sup.DefaultNetwork
		}
	}
	// declare returns the Sibling for the child or set of c, or nil if c accepts no connections.
	declare := func(c *sup.ChildSpec) *Sibling {
		if rec.hasTemplate() || !c.HasPort() && !c.HasOwnNetwork() {
			return nil
		}
		id := c.ManifestID()
		if siblings[id] == nil {
			siblings[id] = &Sibling{ID: id, Settled: true}
		}
		join(id, c)
		aliases := slices.Concat(siblings[id].Aliases, c.Aliases)
		slices.Sort(aliases)
		siblings[id].Aliases = slices.Compact(aliases)
		return siblings[id]
	}
	for c := range sv.children.All() {
		b := Backend{Key: c.Key, Inc: c.Inc, Node: c.Node, Port: c.Spec.Port}
		if c.Phase != Unplaced && c.Spec.IsPrivate() {
			n.Clients = append(n.Clients, b)
			join(c.Key.Child, c.Spec)
		}
		sibling := declare(c.Spec)
		if sibling == nil {
			continue
		}
		sibling.Settled = sibling.Settled && !c.isAboutToRun(rec)
		if c.Phase == Running && !c.lastExitFailed() {
			sibling.LaunchedAt = max(sibling.LaunchedAt, c.StartedAt)
		}
		if c.Phase == Placed || c.Phase == Running {
			b.Ready = c.Phase == Running && !c.Disconnected() && !c.Unready()
			declared := b.Port
			if declared != 0 && c.Spec.ReplicaOf != "" && !c.Spec.PerNode {
				declared -= replicaNumber(c.Spec) - 1 // the replicas of a set have consecutive ports
			}
			sibling.Backends = append(sibling.Backends, SiblingBackend{b, c.Spec.HasOwnNetwork(), declared})
		}
	}
	// Programs such as nginx resolve their names once, so those of later children must exist already.
	for i := range rec.Spec.EmptySets {
		declare(&rec.Spec.EmptySets[i].Spec)
	}
	for held := range sv.specs(nextManifest | unaddedSpecs) {
		if held.spec != nil {
			declare(held.spec)
			continue
		}
		for i := range held.manifest.Children {
			declare(&held.manifest.Children[i])
		}
	}
	for _, id := range slices.Sorted(maps.Keys(siblings)) {
		n.Siblings = append(n.Siblings, *siblings[id])
	}
	if isSeparated {
		n.Joined = joined
	}
	return n
}

// isAboutToRun reports whether a child of rec is being started or replaced. A restart after a crash does not
// count, because it can repeat without end.
func (c *Child) isAboutToRun(rec *Supervisor) bool {
	switch {
	case c.Phase == Running, c.Disconnected(), c.Hanging:
		return false
	case c.Why != whyNone:
		return c.stopsToRestart()
	case c.Part == partReplaced:
		return true
	case c.lastExitFailed():
		return false
	case c.Due: // once the operation has ended, it waits for a dependency that has failed
		return rec.Op != nil
	}
	return c.Phase == Placed || c.Wants && c.PendingReason == ""
}

// reservedPorts returns the ports that a node must not assign, because a spec names them.
func (s *State) reservedPorts() (ports []int) {
	reserve := func(port int) {
		if port >= sup.MinAssignedPort && port <= sup.MaxAssignedPort {
			ports = append(ports, port)
		}
	}
	for _, c := range s.declared(static) {
		reserve(c.Port)
		if c.Route != nil {
			reserve(c.Route.Port)
		}
		for _, p := range c.Publish {
			reserve(p.Port)
			reserve(p.Listen.Port())
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
