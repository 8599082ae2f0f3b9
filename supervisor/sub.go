package supervisor

import (
	"reflect"
	"slices"
	"strings"
)

// MaxDepth is the maximum number of supervisor levels in a tree.
const MaxDepth = 16

// Sub returns the name of n's sub-supervisor id: SUP/ID.
func (n Name) Sub(id ChildID) Name { return n + "/" + Name(id) }

// Parent returns a sub-supervisor's key in its parent. ok is false for a top-level supervisor.
func (n Name) Parent() (k Key, ok bool) {
	parent, child, ok := strings.CutLast(string(n), "/")
	if !ok {
		return Key{}, false
	}
	return Key{Supervisor: Name(parent), Child: ChildID(child)}, true
}

// Depth returns a supervisor's level in its tree. The top level is 1.
func (n Name) Depth() int { return 1 + strings.Count(string(n), "/") }

// Levels returns the number of supervisor levels in the manifest, including its own.
func (s Spec) Levels() int {
	most := 0
	for _, c := range s.Children {
		most = max(most, c.Levels())
	}
	return 1 + most
}

// Levels returns the number of supervisor levels in the child, or 0 for a worker.
func (c ChildSpec) Levels() int {
	if c.Supervisor == nil {
		return 0
	}
	return c.Supervisor.Levels()
}

// Supervisors returns the number of supervisors in the manifest, including its own.
func (s Spec) Supervisors() int {
	n := 1
	for _, c := range s.Children {
		n += c.Supervisors()
	}
	return n
}

// Supervisors returns the number of supervisors in the child, or 0 for a worker.
func (c ChildSpec) Supervisors() int {
	if c.Supervisor == nil {
		return 0
	}
	return c.Supervisor.Supervisors()
}

// sub validates a sub-supervisor, which cannot have the fields of a worker.
func (v *validator) sub(at string, c ChildSpec) {
	if c.Restart != "" && !c.Restart.Valid() {
		v.add(at+"restart", "%q is not a restart type; use permanent, transient or temporary", c.Restart)
	}
	v.disconnect(at, c)
	if c.Behavior != "" {
		v.add(at+"behavior", "behavior and supervisor are mutually exclusive; remove one of them")
	}
	v.refuseWorkerFields(at, c)
	if c.Count != nil {
		for name := range Named("", c.Supervisor.Children) {
			v.add(at+"count", "name %q cannot be shared by %d replicas; remove names or count", name, *c.Count)
			break
		}
	}
	if v.depth >= MaxDepth {
		v.add(at+"supervisor", "supervisors can be nested at most %d levels deep", MaxDepth)
		return
	}
	if c.Supervisor.Name != "" {
		v.add(at+"supervisor.name", "a sub-supervisor cannot have a name; it is addressed as SUP/ID")
	}
	depth, copies := v.depth, v.copies
	v.depth, v.copies = depth+1, v.copiesOf(c)
	v.spec(at+"supervisor.", *c.Supervisor)
	v.depth, v.copies = depth, copies
}

// refuseWorkerFields reports the fields that a sub-supervisor cannot have, unless they already have
// an error.
func (v *validator) refuseWorkerFields(at string, c ChildSpec) {
	if c.ShutdownTimeout != nil && *c.ShutdownTimeout == Infinity { // the value that Shown gives it
		c.ShutdownTimeout = nil
	}
	if c.OnDisconnect == DisconnectStop { // the explicit default
		c.OnDisconnect = ""
	}
	c.FlatCommand = nil // see validator.flat
	fields := reflect.ValueOf(c)
	for _, f := range childFields {
		reported := func(e FieldError) bool { return strings.HasPrefix(e.Location, at+f.name) }
		if f.sub || isUnset(fields.Field(f.index)) || slices.ContainsFunc(v.errors, reported) {
			continue
		}
		remedy := "set it on its children"
		switch f.name {
		case "selector":
			remedy = "set supervisor.selector to place its children"
		case "per_node":
			remedy = "only workers can run on every node"
		}
		v.add(at+f.name, "not allowed on a sub-supervisor; %s", remedy)
	}
}
