package proxy

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// A cookie is a binding followed by its signature, in hexadecimal.
const bindingBytes, signatureBytes = 8 + 8 + 1, 8

// stickiness issues and reads the cookies of a sticky route. It follows from the route alone, so all nodes agree
// without storing anything about a visitor. It is immutable.
type stickiness struct {
	key      [sha256.Size]byte
	aliases  map[*fsm.Backend]alias
	backends map[uint64]*fsm.Backend // by alias.replica
}

// alias names a replica and its version by keyed hashes, which tell a visitor nothing.
type alias struct{ replica, version uint64 }

// binding is the content of a cookie.
type binding struct {
	alias
	// group decides where the visitor moves to. Concurrent requests thus move together, while the visitors of one
	// replica spread over the others. It is too short to identify a person.
	group byte
}

// newStickiness returns nil unless the route is sticky.
func newStickiness(r *fsm.Route) *stickiness {
	if r.StickyKey == "" {
		return nil
	}
	s := &stickiness{key: sha256.Sum256([]byte(r.StickyKey)), aliases: map[*fsm.Backend]alias{}, backends: map[uint64]*fsm.Backend{}}
	for i := range r.Replicas() {
		b := &r.Replicas()[i]
		a := alias{replica: s.hash(fmt.Append(nil, "replica ", b.Key, b.Version)), version: s.hash(fmt.Append(nil, "version ", b.Version))}
		s.aliases[b], s.backends[a.replica] = a, b
	}
	return s
}

// hash is a keyed hash. Truncation rules out the extension of a message, so it does not need HMAC's second pass.
func (s *stickiness) hash(message []byte) uint64 {
	keyed := append(make([]byte, 0, sha256.BlockSize), s.key[:]...)
	sum := sha256.Sum256(append(keyed, message...))
	return binary.BigEndian.Uint64(sum[:])
}

func (s *stickiness) cookieName() string {
	return fmt.Sprintf("supnode_%08x", uint32(s.hash([]byte("name"))))
}

func (s *stickiness) encode(b binding) string {
	raw := make([]byte, 0, bindingBytes+signatureBytes)
	raw = binary.BigEndian.AppendUint64(raw, b.replica)
	raw = binary.BigEndian.AppendUint64(raw, b.version)
	raw = append(raw, b.group)
	return hex.EncodeToString(binary.BigEndian.AppendUint64(raw, s.hash(raw)))
}

// decode accepts only the cookies that a node has issued for the route. s may be nil.
func (s *stickiness) decode(cookie string) (b binding, ok bool) {
	var raw [bindingBytes + signatureBytes]byte
	if s == nil || len(cookie) != hex.EncodedLen(len(raw)) {
		return b, false
	}
	if _, err := hex.Decode(raw[:], []byte(cookie)); err != nil {
		return b, false
	}
	var signature [signatureBytes]byte
	binary.BigEndian.PutUint64(signature[:], s.hash(raw[:bindingBytes]))
	b = binding{alias{binary.BigEndian.Uint64(raw[:]), binary.BigEndian.Uint64(raw[8:])}, raw[16]}
	return b, subtle.ConstantTimeCompare(signature[:], raw[bindingBytes:]) == 1
}

// cookieFor returns the cookie that a visitor should have once a backend has answered. s may be nil.
func (s *stickiness) cookieFor(backend *fsm.Backend, received string) string {
	if s == nil {
		return ""
	}
	b, ok := s.decode(received)
	if !ok {
		b.group = byte(rand.Uint32())
	} else if b.alias == s.aliases[backend] {
		return received
	}
	return s.encode(binding{s.aliases[backend], b.group})
}

// candidatesFor is like candidates for a client that may have a cookie. A bound visitor takes no turn of the rotation.
func (p *pool) candidatesFor(cookie string, avoid func(sup.NodeName) bool) iter.Seq[*fsm.Backend] {
	bound, ok := p.sticky.decode(cookie)
	if !ok {
		return p.candidates(avoid)
	}
	return func(yield func(*fsm.Backend) bool) {
		usable := func(b *fsm.Backend) bool { return b.Ready && !avoid(b.Node) }
		own := p.sticky.backends[bound.replica]
		tried := own != nil && usable(own)
		if tried && !yield(own) {
			return
		}
		var doubtful []*fsm.Backend
		for _, b := range p.sticky.rank(bound) {
			switch {
			case tried && b == own:
			case !usable(b):
				doubtful = append(doubtful, b)
			case !yield(b):
				return
			}
		}
		slices.Values(doubtful)(yield)
	}
}

// rank returns a visitor's own backend, then those of its version, and then the others. Within each class it uses
// rendezvous hashing, so that two nodes mostly agree even while their lists of backends differ.
func (s *stickiness) rank(bound binding) (ranked []*fsm.Backend) {
	type position struct{ class, draw uint64 }
	positions := make(map[*fsm.Backend]position, len(s.aliases))
	for b, a := range s.aliases {
		at := position{class: 2, draw: s.hash(binary.BigEndian.AppendUint64([]byte{bound.group}, a.replica))}
		if a == bound.alias {
			at.class = 0
		} else if a.version == bound.version {
			at.class = 1
		}
		positions[b], ranked = at, append(ranked, b)
	}
	slices.SortFunc(ranked, func(a, b *fsm.Backend) int {
		x, y := positions[a], positions[b]
		return cmp.Or(cmp.Compare(x.class, y.class), cmp.Compare(x.draw, y.draw))
	})
	return ranked
}
