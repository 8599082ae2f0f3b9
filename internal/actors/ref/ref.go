package ref

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Ref addresses a child on any node, across restarts and moves. A pinned ref addresses a single
// incarnation.
//
// Refs bound to the same node can be compared with == and used as map keys. That includes those that arrive in
// a message, an argument or a checkpoint. A ref that the application has decoded, or created with [To], is
// unbound: it works inside an actor, must be bound before use elsewhere, and is compared with [Ref.Equal].
type Ref struct {
	key         Key
	incarnation Incarnation // 0 = any
	place       Place       // nil = unbound
	starts      bool        // see OrStart
}

// Place is the destination of a bound ref. All refs to one child on one node share a Place.
type Place interface {
	// Here returns the incarnation running on the local node, if any.
	Here() (Incarnation, bool)
}

// To returns an unbound ref.
func To(supervisor, child string) Ref { return Ref{key: Key{supervisor, child}} }

// At returns a ref bound to p, pinned if inc is nonzero.
func At(k Key, inc Incarnation, p Place) Ref { return Ref{key: k, incarnation: inc, place: p} }

// Key returns the child's key.
func (r Ref) Key() Key { return r.key }

// Incarnation returns the pinned incarnation, or 0.
func (r Ref) Incarnation() Incarnation { return r.incarnation }

// Place returns the ref's binding, or nil if it is unbound.
func (r Ref) Place() Place { return r.place }

// Aim returns Place and Incarnation without copying r, for the send path.
func (r *Ref) Aim() (Place, Incarnation) { return r.place, r.incarnation }

// IsZero reports whether r is the zero Ref.
func (r Ref) IsZero() bool { return r.key == Key{} }

// Equal reports whether both refs have the same key and pinned incarnation.
func (r Ref) Equal(o Ref) bool { return r.key == o.key && r.incarnation == o.incarnation }

// Pinned returns a ref to the incarnation currently running on the local node, or false if there is
// none. Messages to a pinned ref fail with ErrStale once the incarnation has exited.
func (r Ref) Pinned() (Ref, bool) {
	if r.incarnation != 0 {
		return r, true
	}
	if r.place == nil {
		return Ref{}, false
	}
	inc, ok := r.place.Here()
	if !ok {
		return Ref{}, false
	}
	return r.PinnedTo(inc), true
}

// PinnedTo returns a ref to one incarnation.
func (r Ref) PinnedTo(inc Incarnation) Ref {
	r.incarnation, r.starts = inc, false
	return r
}

// OrStart returns an unpinned ref whose messages create the child if it is missing, as
// supervisor.Handle.GetOrStart does without args. The result is Equal to r, but not == to it.
func (r Ref) OrStart() Ref {
	r.incarnation, r.starts = 0, true
	return r
}

// Starts reports whether r was made with OrStart.
func (r Ref) Starts() bool { return r.starts }

func (r Ref) String() string {
	if r.incarnation != 0 {
		return fmt.Sprintf("%s@%d", r.key, r.incarnation)
	}
	return r.key.String()
}

type refJSON struct {
	Key
	Incarnation Incarnation `json:"incarnation,omitempty"`
	Starts      bool        `json:"or_start,omitempty"`
}

// MarshalJSON implements json.Marshaler: {"supervisor": …, "child": …}, and "incarnation" when pinned.
func (r Ref) MarshalJSON() ([]byte, error) {
	return json.Marshal(refJSON{r.key, r.incarnation, r.starts})
}

// UnmarshalJSON implements json.Unmarshaler. The ref is not bound to a node.
func (r *Ref) UnmarshalJSON(raw []byte) error {
	var j refJSON
	if err := json.Unmarshal(raw, &j); err != nil {
		return err
	}
	if (j.Supervisor == "") != (j.Child == "") {
		return errors.New("a ref requires both a supervisor and a child")
	}
	*r = Ref{key: j.Key, incarnation: j.Incarnation, starts: j.Starts && j.Incarnation == 0}
	return nil
}
