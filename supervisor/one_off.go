package supervisor

// oneOff validates a child that start_child adds with one_off. An apply does not see such a child, so it
// must hold nothing that a manifest could claim.
func (v *validator) oneOff(c ChildSpec) {
	isCommand := c.Behavior == ExecBehavior || c.FlatCommand != nil
	isAddressable := c.Port != 0 || c.Route != nil || len(c.Publish)+len(c.Names)+len(c.Aliases) > 0
	switch {
	case !isCommand || c.Restart != Temporary:
		v.add("one_off", "requires a command with restart: temporary")
	case isAddressable || c.Schedule != nil || c.Significant:
		v.add("one_off", "cannot be combined with port, publish, route, names, aliases, schedule or significant")
	}
}

// notOneOff rejects one_off in a child or template of a manifest. c may be nil.
func (v *validator) notOneOff(at string, c *ChildSpec) {
	if c != nil && c.OneOff {
		v.add(at+"one_off", "a manifest cannot declare a one-off command; remove one_off, or use supnode run --from")
	}
}
