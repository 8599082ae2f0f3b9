package fsm

import (
	"hash/fnv"

	sup "github.com/supnode/supnode/supervisor"
)

// mentions is a Bloom filter of the hosts and secrets that specs name. It lets a search for a few names skip the
// children of most supervisors, so that a request for one app costs little in a large cluster. A false match costs only
// time, so nothing is ever removed, and the filters of two replicas may differ.
type mentions [4]uint64

// anyPublishedPort is the name that a spec mentions if it publishes a port.
const anyPublishedPort = ":"

// allMentions matches every name.
var allMentions = mentions{^uint64(0), ^uint64(0), ^uint64(0), ^uint64(0)}

func mentionsOf(names ...string) (m mentions) {
	m.add(names...)
	return m
}

func (m *mentions) add(names ...string) {
	for _, name := range names {
		h := fnv.New32a()
		h.Write([]byte(name))
		bit := h.Sum32() % uint32(64*len(m))
		m[bit/64] |= 1 << (bit % 64)
	}
}

// addChild adds the names in all specs that the record of a child holds.
func (m *mentions) addChild(c *Child) {
	m.addSpec(c.Spec)
	if c.Schedule != nil {
		m.addSpec(c.Schedule.NextSpec)
	}
	if c.Swap != nil {
		m.addSpec(c.Swap.Old)
	}
	if c.Step != nil {
		m.addSpec(c.Step.Subtree)
	}
	if c.Step != nil && c.Step.Previous != nil {
		m.addSpec(c.Step.Previous.Old)
	}
}

// addSpec adds the names in a spec, which may be nil.
func (m *mentions) addSpec(c *sup.ChildSpec) {
	if c == nil {
		return
	}
	if c.Supervisor != nil { // it can be large, and is added often
		*m = allMentions
		return
	}
	if len(c.Publish) > 0 {
		m.add(anyPublishedPort)
	}
	if c.Route != nil {
		m.add(c.Route.AllHosts()...)
		m.add(c.Route.Secret(), c.Route.PasswordSecret()) // an empty name does no harm
	}
	if len(c.Secrets) > 0 || c.Behavior == sup.ExecBehavior || c.FlatCommand != nil { // spares a million actors the call
		m.add(c.SecretNames()...)
	}
}
