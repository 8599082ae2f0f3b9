package supervisor

import (
	"reflect"
	"slices"
)

// A child with a named volume has defaults that suit a database (docs/guides/volumes.md). Its spec
// stores the general defaults all the same, and the cluster substitutes the others. A manifest
// therefore has the same stored values in every release, and an upgrade restarts nothing.

const (
	volumeShutdownTimeout Duration = 60e9
	volumeInitTimeout     Duration = 3600e9
)

// Explicit records the general defaults that the manifest of a child with a named volume or a route has
// written out. It is zero in other specs and in those of earlier releases. Applications need not use it.
type Explicit uint8

const (
	explicitKnown Explicit = 1 << iota // the other bits are set, so the values may have been filled in
	explicitShutdown
	explicitInit
	explicitStop
)

// HasNamedVolume reports whether the child is a command with a named volume.
func (c *ChildSpec) HasNamedVolume() bool {
	return slices.ContainsFunc(c.anyCommand().volumes(), func(text string) bool { return ParseMount(text).Volume != "" })
}

func (s *Spec) hasNamedVolume() bool {
	for _, c := range s.Workers("", DeclaredWorkers) {
		if c.HasNamedVolume() {
			return true
		}
	}
	return false
}

// explicit returns the value of c.Explicit for a spec whose defaults are about to be filled in.
func (c *ChildSpec) explicit() Explicit {
	if !c.HasNamedVolume() {
		return 0
	}
	e := explicitKnown
	note := func(bit Explicit, d *Duration, general Duration) {
		if d != nil && *d == general && (c.Explicit == 0 || c.Explicit&bit != 0) {
			e |= bit
		}
	}
	note(explicitShutdown, c.ShutdownTimeout, DefaultShutdownTimeout)
	note(explicitInit, c.InitTimeout, DefaultInitTimeout)
	if c.OnDisconnect == DisconnectStop || c.OnDisconnect == "" && c.Explicit&explicitStop != 0 {
		e |= explicitStop
	}
	return e
}

// asWritten reverses WithDefaults for the fields that have other defaults with a volume.
func (c ChildSpec) asWritten() ChildSpec {
	if d := c.ShutdownTimeout; d != nil && *d == DefaultShutdownTimeout && c.Explicit&explicitShutdown == 0 {
		c.ShutdownTimeout = nil
	}
	if d := c.InitTimeout; d != nil && *d == DefaultInitTimeout && c.Explicit&explicitInit == 0 {
		c.InitTimeout = nil
	}
	if c.Explicit&explicitStop != 0 {
		c.OnDisconnect = DisconnectStop
	}
	c.Explicit = 0
	return c
}

// WithVolumeDefaults returns the settings with which a child runs if it has a named volume. c must
// have its defaults filled in. OnDisconnect is keep only if the supervisor has no KeepConflict, which
// the caller must check.
func (c ChildSpec) WithVolumeDefaults() ChildSpec {
	c = c.asWritten()
	if c.ShutdownTimeout == nil {
		c.ShutdownTimeout = new(volumeShutdownTimeout)
	}
	if c.InitTimeout == nil {
		c.InitTimeout = new(volumeInitTimeout)
	}
	if c.OnDisconnect == "" && c.Schedule == nil {
		c.OnDisconnect = DisconnectKeep
	}
	return c
}

// WithoutVolumeDefaults returns a copy of a stored manifest in which the children with a named volume
// have only the timeouts and the on_disconnect that were written for them, and those with a route only
// such an init_timeout. So do templates, which an apply compares as they are written. It then means the same
// when it is encoded as JSON and applied.
func (s Spec) WithoutVolumeDefaults() Spec {
	s = s.Clone()
	for k, c := range s.Workers("", DeclaredWorkers) {
		if isTemplate := k.Child == ""; isTemplate {
			c.omitImpliedTimeouts()
		}
		if c.HasNamedVolume() {
			*c = c.asWritten()
		} else if c.Route != nil && !c.HasInitTimeout() {
			c.InitTimeout, c.ExplicitRouted = nil, 0
		}
	}
	return s
}

func (c *ChildSpec) omitImpliedTimeouts() {
	c.Imply(func(i *Implied) {
		if i.ShutdownTimeout {
			c.ShutdownTimeout, i.ShutdownTimeout = nil, false
		}
		if i.InitTimeout {
			c.InitTimeout, i.InitTimeout = nil, false
		}
	})
}

// explicitChanges returns the settings that change because a general default is written out or no
// longer is. A child adopts them without a restart.
func explicitChanges(from, to *ChildSpec) (changes []Change) {
	if (from.Explicit^to.Explicit)&^explicitKnown == 0 || len(restartFields(from, to)) > 0 {
		return nil
	}
	a, b := reflect.ValueOf(from.WithVolumeDefaults()), reflect.ValueOf(to.WithVolumeDefaults())
	for _, f := range childFields {
		x, y := a.Field(f.index), b.Field(f.index)
		if slices.Contains([]string{"shutdown_timeout", "init_timeout", "on_disconnect"}, f.name) && !sameValue(x, y) {
			changes = append(changes, Change{
				Action: ChangeSet, Child: to.ManifestID(), Fields: []string{f.name}, From: inJSON(x.Interface()), To: inJSON(y.Interface()),
			})
		}
	}
	return changes
}
