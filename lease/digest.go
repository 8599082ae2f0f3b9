package lease

import sup "github.com/supnode/supnode/supervisor"

// Digest is an order-independent hash of a set of incarnations. Its definition is part of the
// protocol: the sum of an FNV-1a hash of each, passed through the splitmix64 finalizer.
type Digest uint64

// Add adds an incarnation to the set.
func (d *Digest) Add(k sup.Key, inc sup.Incarnation) {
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
	*d += Digest(h)
}
