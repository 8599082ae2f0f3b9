package supervisor

import (
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"
)

const maxPort = 65535

// SpawnArgs returns the args that the child is started with. If Port is set, PORT is added to the
// command's environment and ${PORT} is expanded in its args, env and probes. With container_port,
// both stand for that port, and SUPNODE_HOST_PORT is set to Port.
func (c ChildSpec) SpawnArgs() []json.RawMessage {
	if c.Port == 0 {
		return c.Args
	}
	command := c.commandObject()
	if command == nil {
		return c.Args
	}
	port := strconv.Itoa(c.Port)
	variables := map[string]any{"PORT": port}
	if inside, mapped := command["container_port"]; mapped && inside != nil {
		variables["SUPNODE_HOST_PORT"], port = port, fmt.Sprint(inside)
		variables["PORT"] = port
	}
	for _, field := range []string{"args", "env", "ready", "liveness"} {
		if value, ok := command[field]; ok {
			command[field] = expandPort(value, port)
		}
	}
	switch env := command["env"].(type) {
	case nil:
		command["env"] = variables
	case map[string]any:
		maps.Copy(env, variables)
	}
	values := []any{command}
	for _, raw := range c.Args[1:] {
		value, _ := decodeArg(raw)
		values = append(values, expandPort(value, port))
	}
	return Args(values...)
}

// commandObject decodes the first argument of an exec child. It returns nil if there is none.
func (c ChildSpec) commandObject() map[string]any {
	if c.Behavior != ExecBehavior || len(c.Args) == 0 {
		return nil
	}
	value, _ := decodeArg(c.Args[0])
	command, _ := value.(map[string]any)
	return command
}

func expandPort(value any, port string) any {
	switch value := value.(type) {
	case string:
		return strings.ReplaceAll(value, "${PORT}", port)
	case []any:
		for i := range value {
			value[i] = expandPort(value[i], port)
		}
	case map[string]any:
		for key := range value { // any order: the values are independent
			value[key] = expandPort(value[key], port)
		}
	}
	return value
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
	env, _ := c.commandObject()["env"].(map[string]any)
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
