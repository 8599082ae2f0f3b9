package supervisor

// A child with a route has an hour to listen, unless its manifest has an init_timeout. A stored spec has
// the general default in either case, so ExplicitRouted tells the two apart. It is separate from Explicit,
// which the servers of earlier releases read and must find unchanged.

// explicitRouted returns the value of c.ExplicitRouted for a spec whose defaults are about to be filled in.
func (c *ChildSpec) explicitRouted() Explicit {
	if c.Route == nil || c.HasNamedVolume() {
		return 0
	}
	isDefault := c.InitTimeout != nil && *c.InitTimeout == DefaultInitTimeout
	if isDefault && c.ExplicitRouted != explicitKnown {
		return explicitKnown | explicitInit
	}
	return explicitKnown
}

// HasInitTimeout reports whether the manifest of a child with a route or a named volume has an init_timeout.
// c must have its defaults filled in. A value of 30s that an earlier release has stored does not count.
func (c *ChildSpec) HasInitTimeout() bool {
	if c.InitTimeout == nil {
		return false
	}
	return *c.InitTimeout != DefaultInitTimeout || (c.Explicit|c.ExplicitRouted)&explicitInit != 0
}

// routedTimeoutChanges reports that the general init_timeout of a child with a route is written out, or no
// longer is. The child adopts that without a restart.
func routedTimeoutChanges(from, to *ChildSpec) []Change {
	differs := (from.ExplicitRouted^to.ExplicitRouted)&explicitInit != 0
	if !differs || from.Route == nil || to.Route == nil || len(restartFields(from, to)) > 0 {
		return nil
	}
	change := Change{
		Action: ChangeSet, Child: to.ManifestID(), Fields: []string{"init_timeout"},
		From: inJSON(nil), To: inJSON(DefaultInitTimeout),
	}
	if from.HasInitTimeout() {
		change.From, change.To = change.To, change.From
	}
	return []Change{change}
}
