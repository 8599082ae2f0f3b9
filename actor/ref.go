package actor

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/actor/ref"
)

// Ref addresses a child on any node, across restarts and moves. A pinned ref addresses a single
// incarnation. See [ref.Ref] for its methods.
type Ref = ref.Ref

// RefTo returns an unbound ref. It works inside actors; elsewhere, get refs from a node or client.
func RefTo(supervisor, child string) Ref { return ref.To(supervisor, child) }

// Here implements ref.Place.
func (sl *slot) Here() (Incarnation, bool) {
	if c := sl.cell.Load(); c != nil {
		return c.inc, true
	}
	return 0, false
}

// ref returns a ref to the slot's child, pinned if inc is nonzero.
func (sl *slot) ref(inc Incarnation) Ref { return ref.At(sl.key, inc, sl) }

// resolve returns the System and slot that r is sent through, and the calling actor, if any.
func resolve(ctx context.Context, r *Ref) (*System, *slot, *cell, error) {
	var from *cell
	if c, ok := ctx.(*Context); ok {
		from = c.cell
	} else if c, ok := ctx.Value(contextKey{}).(*Context); ok {
		from = c.cell
	}
	place, _ := r.Aim()
	if sl, ok := place.(*slot); ok && (from == nil || from.slot.sys == sl.sys) {
		return sl.sys, sl, from, nil
	}
	if sl, ok := place.(*slot); ok && sl.sys.o.External {
		return sl.sys, sl, nil, nil
	}
	at := from
	if c, ok := ctx.Value(backgroundKey{}).(*Context); ok && at == nil {
		at = c.cell
	}
	switch {
	case r.IsZero():
		return nil, nil, nil, fmt.Errorf("%w: zero Ref", ErrUnbound)
	case at == nil:
		return nil, nil, nil, fmt.Errorf("%w: %s", ErrUnbound, *r)
	}
	s := at.slot.sys
	return s, s.slot(r.Key()), from, nil
}
