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

// probePorts refuses HTTP probes whose port was not expanded. ParseExecArgs does not, because earlier
// releases stored such commands, and they must still start.
func (v *validator) probePorts(at string, a *ExecArgs) {
	if a.Ready != nil && strings.Contains(a.Ready.HTTP, ":"+portVariable) {
		v.add(at+"ready.http", needsPort)
	}
	if a.Liveness != nil && strings.Contains(a.Liveness.HTTP, ":"+portVariable) {
		v.add(at+"liveness.http", needsPort)
	}
}

// missingPortWarning returns a warning if a command uses ${PORT} and nothing gives it a value. This is
// not an error, because a shell may take PORT from the environment of the node or of an image.
func (c ChildSpec) missingPortWarning(name string) string {
	if c.Port != 0 || c.ID == "" || !c.mentions(portVariable) { // a template cannot have a port
		return ""
	}
	a, _ := c.spawned()
	if _, set := a.Env["PORT"]; set || len(a.EnvFile) > 0 || c.Secrets["PORT"] != "" {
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
