package fsm

import sup "github.com/supnode/supnode/supervisor"

// SlotDigest is an order-independent hash of a set of incarnations. Its definition is part of the
// protocol: the sum of an FNV-1a hash of each, passed through the splitmix64 finalizer.
type SlotDigest uint64

// Add adds an incarnation to the set.
func (d *SlotDigest) Add(k sup.Key, inc sup.Incarnation) { *d += hashSlot(k, inc) }

// Remove removes an incarnation that was added before.
func (d *SlotDigest) Remove(k sup.Key, inc sup.Incarnation) { *d -= hashSlot(k, inc) }

func hashSlot(k sup.Key, inc sup.Incarnation) SlotDigest {
	const offset, prime = 14695981039346656037, 1099511628211
	h := uint64(offset)
	for _, s := range [...]string{string(k.Supervisor), "/", string(k.Child)} {
		for i := range len(s) {
			h = (h ^ uint64(s[i])) * prime
		}
	}
	for _, n := range [...]uint64{inc.Gen, inc.Index} {
		h ^= n
		h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
		h = (h ^ h>>27) * 0x94d049bb133111eb
		h ^= h >> 31
	}
	return SlotDigest(h)
}

// runningSlots summarizes the Running slots of a member. A new leader compares it with every agent
// while their leases are running out, which leaves no time to visit the children.
type runningSlots struct {
	count  int
	digest SlotDigest
}

// update adds a slot if by is 1, and removes it if by is -1.
func (r *runningSlots) update(c *Child, by int) {
	r.count += by
	r.digest += SlotDigest(by) * hashSlot(c.Key, c.Inc)
}
