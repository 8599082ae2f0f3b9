package actor

import "slices"

// Hop identifies a blocked caller. Calls carry a chain of hops to detect deadlocks.
//
// Deprecated: Only the runtime of a node needs this type.
type Hop struct {
	Key
	Incarnation Incarnation `json:"incarnation"`
}

// chain lists the actors that were blocked on a call when it was sent, nearest first. It is
// immutable.
type chain struct {
	Hop
	up *chain
}

// chain returns the chain for a call made by c, or nil if the caller is not an actor.
func (c *cell) chain() *chain {
	if c == nil {
		return nil
	}
	callers := c.waiting.Load()
	if k := c.serving.Load(); k != nil && k.state.Load()&stateMask != started {
		callers = nil // the caller gave up
	}
	return &chain{Hop{c.slot.key, c.inc}, callers}
}

// blocks reports whether a call with this chain would deadlock c, which may be nil. Being in the
// chain is not enough: c may have timed out since, so it must still be calling the next hop.
func (ch *chain) blocks(c *cell) bool {
	for callee := (*chain)(nil); ch != nil && c != nil; callee, ch = ch, ch.up {
		if ch.Incarnation == c.inc && ch.Key == c.slot.key {
			return callee == nil || c.isCalling(callee.Key)
		}
	}
	return false
}

func (c *cell) isCalling(k Key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.more != nil && slices.ContainsFunc(c.more.callees, func(sl *slot) bool { return sl.key == k })
}

// beginCall records an outgoing call until endCall.
func (c *cell) beginCall(to *slot) {
	c.mu.Lock()
	m := c.extra()
	m.callees = append(m.callees, to)
	c.mu.Unlock()
}

func (c *cell) endCall(to *slot) {
	c.mu.Lock()
	i := slices.Index(c.more.callees, to)
	c.more.callees = slices.Delete(c.more.callees, i, i+1)
	c.mu.Unlock()
}

func (ch *chain) hops() (all []Hop) {
	for ; ch != nil; ch = ch.up {
		all = append(all, ch.Hop)
	}
	return all
}

func chainOf(hops []Hop) (ch *chain) {
	for i := len(hops) - 1; i >= 0; i-- {
		ch = &chain{hops[i], ch}
	}
	return ch
}
