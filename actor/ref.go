package actor

import (
	"cmp"
	"context"
	"fmt"

	"github.com/supnode/supnode/internal/actors/ref"
	"github.com/supnode/supnode/internal/api/reqctx"
)

// Ref addresses a child on any node, across restarts and moves. A pinned ref addresses a single
// incarnation. Its methods, such as Key, Pinned and OrStart, are those of [ref.Ref].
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

// sender is the actor that sends a message. It is zero outside actors.
type sender struct {
	handler    *cell         // set if a callback sends
	background *cell         // set if a background goroutine sends
	keyed      *reqctx.Keyed // set if the context has an idempotency key
}

// resolve returns the System and slot that r is sent through, and the sender.
func resolve(ctx context.Context, r *Ref) (*System, *slot, sender, error) {
	var from sender
	v := ctx.Value(contextKey{})
	if keyed, ok := v.(*reqctx.Keyed); ok {
		from.keyed, v = keyed, keyed.Sender
	}
	switch c := v.(type) {
	case *Context:
		from.handler = c.cell
	case *cell:
		from.background = c
	}
	place, _ := r.Aim()
	if sl, ok := place.(*slot); ok {
		if from.handler == nil || from.handler.slot.sys == sl.sys {
			return sl.sys, sl, from, nil
		}
		if sl.sys.o.External {
			return sl.sys, sl, sender{}, nil
		}
	}
	at := cmp.Or(from.handler, from.background)
	switch {
	case r.IsZero():
		return nil, nil, from, fmt.Errorf("%w: zero Ref", ErrUnbound)
	case at == nil:
		return nil, nil, from, fmt.Errorf("%w: %s", ErrUnbound, *r)
	}
	s := at.slot.sys
	return s, s.slot(r.Key()), from, nil
}
