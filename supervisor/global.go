package supervisor

import (
	"fmt"
	"iter"
	"slices"
)

// Bounds of global names (S43).
const (
	maxGlobalName   = 128 // bytes
	MaxNamesOfChild = 16
)

// WrongGlobalName returns the reason a global name is invalid, or "". Names cannot contain a slash
// or colon, so they are unambiguous wherever SUP/CHILD is accepted.
func WrongGlobalName(name string) string {
	if len(name) <= maxGlobalName && ChildID(name).Valid() {
		return ""
	}
	return fmt.Sprintf("%q is not a valid global name; use 1 to %d letters, digits, _, - or ., not beginning with a dot",
		name, maxGlobalName)
}

// Named yields each global name declared by the children of supervisor n, at any depth, with the
// key of its child.
func Named(n Name, children []ChildSpec) iter.Seq2[string, Key] {
	return func(yield func(string, Key) bool) { eachNamed(n, children, yield) }
}

func eachNamed(n Name, children []ChildSpec, yield func(string, Key) bool) bool {
	for i := range children {
		c := &children[i]
		for _, name := range c.Names {
			if !yield(name, Key{Supervisor: n, Child: c.ID}) {
				return false
			}
		}
		if c.Supervisor != nil && !eachNamed(n.Sub(c.ID), c.Supervisor.Children, yield) {
			return false
		}
	}
	return true
}

// names checks that a child's global names are valid and unique.
func (v *validator) names(at string, c ChildSpec) {
	switch {
	case len(c.Names) == 0:
		return
	case len(c.Names) > MaxNamesOfChild:
		v.add(at+"names", "too many names: %d (the limit is %d)", len(c.Names), MaxNamesOfChild)
		return
	case c.Count != nil:
		v.add(at+"names", "a name belongs to one child and cannot be shared by %d replicas; remove names or count", *c.Count)
		return
	}
	for i, name := range c.Names {
		place := fmt.Sprintf("%snames[%d]", at, i)
		if wrong := WrongGlobalName(name); wrong != "" {
			v.add(place, "%s", wrong)
		} else if first := v.named[name]; first != "" {
			v.add(place, "name %q is already used at %s", name, first)
		} else {
			if v.named == nil {
				v.named = map[string]string{}
			}
			v.named[name] = place
		}
	}
}

// sameNames reports whether two lists have the same names.
func sameNames(a, b []string) bool {
	return slices.Equal(a, b) || slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
