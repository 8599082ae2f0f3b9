package supervisor

const maxPort = 65535

// port validates the range of ports of a child and reserves it within the manifest.
func (v *validator) port(at string, c ChildSpec) {
	if c.Port == 0 {
		return
	}
	count := 1
	if c.Count != nil {
		count = min(*c.Count, MaxCount)
	}
	env, _ := c.command().object()["env"].(map[string]any)
	switch last := c.Port + count - 1; {
	case c.Behavior != ExecBehavior:
		v.add(at+"port", "only commands can have a port")
	case c.Port < 1 || c.Port > maxPort:
		v.add(at+"port", "%d is not between 1 and %d", c.Port, maxPort)
	case last > maxPort:
		v.add(at+"port", "%d replicas need ports %d to %d, but the highest port is %d", count, c.Port, last, maxPort)
	case env["PORT"] != nil:
		v.add(at+"port", "port sets the variable PORT; remove env.PORT")
	case v.copies > 1:
		v.add(at+"port", "the ports would overlap because an enclosing sub-supervisor has a count; set count on this child instead")
	default:
		if v.ports == nil {
			v.ports = map[int]ChildID{}
		}
		for port := c.Port; port <= last; port++ {
			if other, taken := v.ports[port]; taken {
				v.add(at+"port", "port %d overlaps with child %q; each replica uses one port, counting up from port", port, other)
				return
			}
			if other, taken := v.published[port]; taken {
				v.add(at+"port", "port %d is published at %s; each replica uses one port, counting up from port", port, other.location)
				return
			}
			v.ports[port] = c.ID
		}
	}
}
