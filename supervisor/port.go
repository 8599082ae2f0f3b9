package supervisor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	maxPort      = 65535
	portVariable = "${PORT}"
	needsPort    = portVariable + " requires the child's port field"
)

// The range from which a node assigns ports. It lies below Linux's default ephemeral ports.
const (
	MinAssignedPort = 20000
	MaxAssignedPort = 32767
)

// wantsPort reports whether traffic goes to the command's own port.
func (c *ChildSpec) wantsPort() bool {
	return c.Route != nil && c.Route.Port == 0 || slices.ContainsFunc(c.Publish, func(p PublishedPort) bool { return p.Port == 0 })
}

// AssignsPort reports whether the node chooses the command's PORT at each start.
func (c *ChildSpec) AssignsPort() bool {
	return c.Port == 0 && c.wantsPort() && c.command().network().ContainerPort == 0
}

// HasPort reports whether the command gets the variable PORT.
func (c *ChildSpec) HasPort() bool {
	if c.Port != 0 || c.wantsPort() {
		return true
	}
	return c.command().network().ContainerPort != 0
}

// HasPort is like ChildSpec.HasPort.
func (c *ChildInfo) HasPort() bool {
	return (&ChildSpec{Behavior: c.Behavior, Args: c.Args, Port: c.Port, Publish: c.Publish, Route: c.Route}).HasPort()
}

// isPath reports whether the target of an HTTP probe is a path at the command's port.
func isPath(target string) bool { return strings.HasPrefix(target, "/") }

// probesPath reports whether a probe of the command gives only a path.
func (a ExecArgs) probesPath() bool {
	return a.Ready != nil && isPath(a.Ready.HTTP) || a.Liveness != nil && isPath(a.Liveness.HTTP)
}

// probePorts refuses HTTP probes whose port was not expanded. ParseExecArgs does not, because earlier
// releases stored such commands, and they must still start.
func (v *validator) probePorts(at string, c ChildSpec, a *ExecArgs) {
	check := func(field, target string) {
		if strings.Contains(target, ":"+portVariable) {
			v.add(at+field, needsPort)
		} else if isPath(target) && !c.HasPort() {
			v.add(at+field, "%.100q is not a URL, and a path requires port, publish, route or container_port", target)
		}
	}
	if a.Ready != nil {
		check("ready.http", a.Ready.HTTP)
	}
	if a.Liveness != nil {
		check("liveness.http", a.Liveness.HTTP)
	}
}

// missingPortWarning returns a warning if a command uses ${PORT} and nothing gives it a value. This is
// not an error, because a shell may take PORT from the environment of the node or of an image.
func (c ChildSpec) missingPortWarning(name string) string {
	if c.HasPort() || c.ID == "" || !c.mentions(portVariable) { // a template cannot have a port
		return ""
	}
	a, _ := c.spawned()
	if _, set := a.Env["PORT"]; set || len(a.EnvFile) > 0 || a.EnvSecret != "" || c.Secrets["PORT"] != "" {
		return ""
	}
	texts := slices.AppendSeq(slices.Clone(a.Args), maps.Values(a.Env))
	if a.Ready != nil {
		texts = append(texts, a.Ready.Command...)
	}
	if a.Liveness != nil {
		texts = append(texts, a.Liveness.Command...)
	}
	if !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, portVariable) }) {
		return ""
	}
	return fmt.Sprintf("%s in %q is not replaced because the child has no port field; add it, as in port: 8080", portVariable, name)
}

// port validates the range of ports of a child and reserves it within the manifest.
func (v *validator) port(at string, c ChildSpec) {
	if !c.HasPort() {
		return
	}
	env, _ := c.command().object()["env"].(map[string]any)
	if c.Port == 0 {
		if env["PORT"] != nil {
			v.add(at+"port", "the node sets the variable PORT; remove env.PORT, and choose the number with port or container_port")
		}
		return
	}
	count := 1
	if c.Count != nil {
		count = min(*c.Count, MaxCount)
	}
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
	case v.copies == 0: // like a child with count 0, it uses no port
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
