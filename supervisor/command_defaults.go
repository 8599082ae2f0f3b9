package supervisor

import (
	"cmp"
	"reflect"
)

// Commands have defaults of their own. As with a named volume, a spec stores the general defaults all the
// same, and Implied says which of them stand for another value. A spec of an earlier release therefore keeps
// its meaning, and a child takes a new default without a restart.

const (
	commandShutdownTimeout Duration = 30e9
	jobInitTimeout         Duration = 3600e9
)

// Implied holds the settings of a command that its manifest has left to the cluster. Applications need not use it.
type Implied struct {
	ShutdownTimeout bool `cbor:"1,keyasint,omitempty"` // the command has 30 seconds to stop
	InitTimeout     bool `cbor:"2,keyasint,omitempty"` // the job has an hour
	Spread          bool `cbor:"3,keyasint,omitempty"` // the replica's selector is spread
	// Node has the data that the container writes to a host path, or reads from one. The leader chooses it.
	Node NodeName `cbor:"4,keyasint,omitempty"`
}

func (c *ChildSpec) isCommand() bool { return c.Behavior == ExecBehavior || c.FlatCommand != nil }

// implied returns the settings that the manifest has left to the cluster.
func (c *ChildSpec) implied() Implied {
	if c.Implied == nil {
		return Implied{}
	}
	return *c.Implied
}

// Imply changes c.Implied, whose value replicas may share.
func (c *ChildSpec) Imply(change func(*Implied)) {
	implied := c.implied()
	change(&implied)
	c.Implied = nil
	if implied != (Implied{}) {
		c.Implied = new(implied)
	}
}

// implyTimeouts notes the timeouts that a command lacks. Its defaults are about to be filled in, perhaps again.
func (c *ChildSpec) implyTimeouts() {
	if !c.isCommand() {
		c.Implied = nil
		return
	}
	isGeneral := !c.HasNamedVolume()
	lacks := func(d *Duration, wasImplied bool, general Duration) bool {
		return d == nil || wasImplied && *d == general
	}
	c.Imply(func(i *Implied) {
		i.ShutdownTimeout = isGeneral && lacks(c.ShutdownTimeout, i.ShutdownTimeout, DefaultShutdownTimeout)
		i.InitTimeout = isGeneral && c.IsJob() && lacks(c.InitTimeout, i.InitTimeout, DefaultInitTimeout)
	})
}

// implySpread marks the replicas of commands for which the manifest names no selector. inherited is the selector
// above s, if any. It modifies the children of s, which must be the result of filled.
func (s *Spec) implySpread(inherited *Selector) {
	inherited = cmp.Or(s.Selector, inherited)
	for i := range s.Children {
		c := &s.Children[i]
		switch selector := cmp.Or(c.Selector, inherited); {
		case c.Supervisor != nil:
			c.Supervisor.implySpread(selector)
		case selector == nil && c.Count != nil && c.isCommand() && !c.HasNamedVolume():
			c.Imply(func(i *Implied) { i.Spread = true })
		case c.Selector != nil || selector != nil && *selector != *LocalFirst: // an earlier call may have filled in local_first
			c.Imply(func(i *Implied) { i.Spread = false })
		}
	}
}

// isApp reports whether a supervisor runs only commands, and is not meant to end with one of them.
func (s *Spec) isApp() bool {
	return s.hasOnlyCommands() && cmp.Or(s.AutoShutdown, NeverShutdown) == NeverShutdown
}

func (s *Spec) hasOnlyCommands() bool {
	hasCommands := false
	for _, c := range s.Workers("", AllWorkers) {
		if !c.isCommand() {
			return false
		}
		hasCommands = true
	}
	return hasCommands
}

// OwnSelector returns the selector that applies to the child in place of its supervisor's, or nil.
func (c *ChildSpec) OwnSelector() *Selector {
	switch implied := c.implied(); {
	case implied.Node != "":
		return OnNode(implied.Node)
	case implied.Spread:
		return cmp.Or(c.Selector, &Selector{Kind: SelectSpread})
	}
	return c.Selector
}

// Resolved returns the spec with the values for which its implied settings stand.
func (c ChildSpec) Resolved() ChildSpec {
	implied := c.implied()
	if implied.ShutdownTimeout {
		c.ShutdownTimeout = new(commandShutdownTimeout)
	}
	if implied.InitTimeout {
		c.InitTimeout = new(jobInitTimeout)
	}
	c.Selector, c.Implied = c.OwnSelector(), nil
	return c
}

// Resolved returns a copy of the manifest in which each worker is resolved, so that it means the same as JSON.
func (s Spec) Resolved() Spec {
	s = s.Clone()
	for _, c := range s.Workers("", DeclaredWorkers) {
		*c = c.Resolved()
	}
	return s
}

// Adopting returns c with those timeouts and that selector of next which need no restart, because they
// differ only in what is implied. changed is false if there are none.
func (c ChildSpec) Adopting(next *ChildSpec) (_ ChildSpec, changed bool) {
	if c.implied() == next.implied() || c.HasNamedVolume() != next.HasNamedVolume() { // a volume brings other defaults
		return c, false
	}
	a, b, implied := c.Resolved(), next.Resolved(), next.implied()
	c.Imply(func(i *Implied) {
		if reflect.DeepEqual(c.ShutdownTimeout, next.ShutdownTimeout) || reflect.DeepEqual(a.ShutdownTimeout, b.ShutdownTimeout) {
			c.ShutdownTimeout, i.ShutdownTimeout, changed = next.ShutdownTimeout, implied.ShutdownTimeout, true
		}
		isSameKind := c.IsJob() == next.IsJob() // a server that becomes a job is replaced
		if isSameKind && reflect.DeepEqual(c.InitTimeout, next.InitTimeout) || reflect.DeepEqual(a.InitTimeout, b.InitTimeout) {
			c.InitTimeout, i.InitTimeout, changed = next.InitTimeout, implied.InitTimeout, true
		}
		isSameSelector := reflect.DeepEqual(c.Selector, next.Selector) || reflect.DeepEqual(a.Selector, b.Selector)
		if isSameSelector && c.PerNode == next.PerNode { // each member of a per-node set stays on its own node
			c.Selector, i.Spread, i.Node, changed = next.Selector, implied.Spread, implied.Node, true
		}
	})
	return c, changed
}

// impliedChanges returns the timeouts that change because they are implied or no longer are.
func impliedChanges(from, to *ChildSpec) (changes []Change) {
	if from.implied() == to.implied() || len(restartFields(from, to)) > 0 {
		return nil
	}
	a, b := from.Resolved(), to.Resolved()
	add := func(field string, x, y *Duration) {
		if !reflect.DeepEqual(x, y) {
			changes = append(changes, Change{Action: ChangeSet, Child: to.ManifestID(), Fields: []string{field}, From: inJSON(x), To: inJSON(y)})
		}
	}
	add("shutdown_timeout", a.ShutdownTimeout, b.ShutdownTimeout)
	add("init_timeout", a.InitTimeout, b.InitTimeout)
	return changes
}
