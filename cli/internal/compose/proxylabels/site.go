package proxylabels

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// Kind says what is lost with a label that a route cannot honor.
type Kind uint8

// The values of Kind.
const (
	Guard   Kind = iota // it may keep clients out
	Effect              // it admits everyone, but changes requests or responses
	Address             // it concerns only hosts, paths or ports, which a written route replaces
)

// Problem is a label that a route cannot honor.
type Problem struct {
	Label string
	Kind  Kind
}

// router is one way from a proxy to the service.
type router struct {
	label string // the one with its address
	hosts []string
	paths []string // prefixes; none stands for all
	port  int

	users         []string // USER:HASH
	passwordLabel string
	allow         []string
	headers       map[string]string
	compress      bool
	sticky        bool
}

func (r *router) setHeader(name, value string) {
	if r.headers == nil {
		r.headers = map[string]string{}
	}
	r.headers[name] = value
}

// covers reports whether the router serves a path.
func (r *router) covers(path string) bool {
	isPrefix := func(prefix string) bool { return strings.HasPrefix(path+"/", prefix+"/") }
	return len(r.paths) == 0 || slices.ContainsFunc(r.paths, isPrefix)
}

// depth orders routers by how much of a host they serve.
func (r *router) depth() int {
	if len(r.paths) == 0 {
		return 0
	}
	return len(slices.Min(r.paths))
}

// Site is what the labels of a service ask for.
type Site struct {
	router
	service  types.ServiceConfig
	problems []Problem
}

// Read returns the site of a service.
func Read(project *types.Project, service types.ServiceConfig) *Site {
	s := &Site{service: service}
	labels := labelsOf(project, service)
	if slices.ContainsFunc(labels, func(l label) bool { return l.key == labelFile }) {
		s.refuse(labelFile, Guard)
	}
	routers := slices.Concat(s.readTraefik(project, labels), s.readCaddy(labels), s.readNginx(labels))
	slices.SortStableFunc(routers, func(a, b *router) int { return cmp.Compare(a.depth(), b.depth()) })
	for i, r := range routers {
		if i == 0 {
			s.router = *r
		} else {
			s.merge(r)
		}
	}
	if len(s.paths) > 1 {
		s.refuse(s.label, Address)
	}
	return s
}

func (s *Site) refuse(label string, kind Kind) {
	if p := (Problem{label, kind}); !slices.Contains(s.problems, p) {
		s.problems = append(s.problems, p)
	}
}

// merge adds a router that serves no more of a host than the earlier ones. A child has one route, so the two must
// protect it alike.
func (s *Site) merge(r *router) {
	if !slices.Equal(s.users, r.users) || (s.passwordLabel == "") != (r.passwordLabel == "") || !slices.Equal(s.allow, r.allow) {
		s.refuse(r.label, Guard)
	}
	hosts := slices.DeleteFunc(slices.Clone(r.hosts), func(host string) bool { return slices.Contains(s.hosts, host) })
	paths := slices.DeleteFunc(slices.Clone(r.paths), s.covers)
	if len(hosts) > 0 && !slices.Equal(s.paths, r.paths) || s.port != 0 && r.port != 0 && s.port != r.port {
		s.refuse(r.label, Address)
	}
	s.hosts, s.paths, s.port = append(s.hosts, hosts...), append(s.paths, paths...), cmp.Or(s.port, r.port)
	s.compress, s.sticky = s.compress || r.compress, s.sticky || r.sticky
	for _, name := range slices.Sorted(maps.Keys(r.headers)) {
		if own, isSet := s.headers[name]; isSet && own != r.headers[name] {
			s.refuse(r.label, Effect)
		} else {
			s.setHeader(name, r.headers[name])
		}
	}
}

// readPort returns the port in the text of a label, or 0.
func (s *Site) readPort(name, text string) int {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		s.refuse(name, Address)
		return 0
	}
	return int(port)
}

// pathsOf returns the paths of a router that serves a prefix.
func pathsOf(prefix string) []string {
	if prefix = strings.TrimRight(prefix, "/"); prefix == "" {
		return nil
	}
	return []string{prefix}
}
