package proxylabels

import (
	"slices"
	"strings"
)

var nginxVariables = []string{
	"NETWORK_ACCESS", "VIRTUAL_DEST", "VIRTUAL_HOST", "VIRTUAL_HOST_MULTIPORTS", "VIRTUAL_PATH", "VIRTUAL_PORT", "VIRTUAL_PROTO",
}

func isNginxVariable(name string) bool { return slices.Contains(nginxVariables, name) }

func (s *Site) readNginx(labels []label) []*router {
	r := &router{label: "VIRTUAL_HOST"}
	for _, l := range labels {
		switch {
		case !isNginxVariable(l.name), l.value == "":
		case l.name == "VIRTUAL_HOST":
			r.hosts = union(nil, words(strings.ToLower(l.value)))
			if strings.Contains(l.value, "~") { // a regular expression
				s.refuse(l.name, Address)
			}
		case l.name == "VIRTUAL_PORT":
			r.port = s.readPort(l.name, l.value)
		case l.name == "VIRTUAL_PATH" && strings.HasPrefix(l.value, "/"):
			r.paths = pathsOf(l.value)
		case l.name == "VIRTUAL_PROTO" && l.value == "http", l.name == "NETWORK_ACCESS" && l.value == "external":
		case l.name == "VIRTUAL_PROTO", l.name == "VIRTUAL_DEST":
			s.refuse(l.name, Effect)
		default:
			s.refuse(l.name, Guard)
		}
	}
	if r.hosts == nil && r.paths == nil && r.port == 0 {
		return nil
	}
	return []*router{r}
}
