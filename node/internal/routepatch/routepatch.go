// Package routepatch describes a list of routes by its difference from an earlier list. A deploy changes few of a
// cluster's routes, and encoding and decoding the others would cost each node and each proxy far more than the change.
package routepatch

import (
	"errors"
	"maps"
	"reflect"
	"slices"

	"github.com/supnode/supnode/fsm"
)

// Patch has an element for each route of the new list: its index in the earlier list, or -1 for the next changed route.
type Patch []int

// Diff returns the patch from old to next, and the routes that old lacks. Both lists must be sorted by name.
func Diff(old, next []fsm.Route) (p Patch, changed []fsm.Route) {
	p = make(Patch, len(next))
	at := 0
	for i := range next {
		for at < len(old) && old[at].Host+old[at].Path < next[i].Host+next[i].Path {
			at++
		}
		if p[i] = at; at == len(old) || !equal(&old[at], &next[i]) {
			p[i], changed = -1, append(changed, next[i])
		}
	}
	return p, changed
}

// equal avoids reflection, because each change compares all routes several times on each node.
func equal(a, b *fsm.Route) bool {
	return a.Host == b.Host && a.Path == b.Path && a.Secret == b.Secret && a.Owner == b.Owner &&
		a.ResponseTimeout == b.ResponseTimeout && a.Draining == b.Draining && a.Redirect == b.Redirect &&
		a.StickyKey == b.StickyKey && a.Compress == b.Compress && maps.Equal(a.Headers, b.Headers) &&
		slices.Equal(a.Nodes, b.Nodes) && slices.Equal(a.Backends, b.Backends) &&
		(a.Guard == b.Guard || reflect.DeepEqual(a.Guard, b.Guard))
}

var errMismatch = errors.New("the changes of the routes do not fit the routes that are known")

// Apply is the inverse of Diff. It modifies neither list.
func (p Patch) Apply(old, changed []fsm.Route) ([]fsm.Route, error) {
	next := make([]fsm.Route, len(p))
	for i, from := range p {
		switch {
		case from >= 0 && from < len(old):
			next[i] = old[from]
		case from == -1 && len(changed) > 0:
			next[i], changed = changed[0], changed[1:]
		default:
			return nil, errMismatch
		}
	}
	return next, nil
}

// Dropped returns the routes of old, the list from which p was made, that have been changed or removed.
func (p Patch) Dropped(old []fsm.Route) (dropped []fsm.Route) {
	kept := make([]bool, len(old))
	for _, from := range p {
		if from >= 0 {
			kept[from] = true
		}
	}
	for i := range old {
		if !kept[i] {
			dropped = append(dropped, old[i])
		}
	}
	return dropped
}
