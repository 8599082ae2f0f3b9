package override

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/proxylabels"
)

func (p *proposal) mergeNetworks(c cause.Cause) {
	n := accept(&p.root, "networks").say("All services share one private network, with access to the internet.")
	switch c.Kind {
	case cause.Separated:
		n.say("Isolation is weaker: every service can reach every other, such as %s and %s.", c.Name, c.Subject)
	case cause.InternalNetwork:
		n.say("Isolation is weaker: the services of the internal network %s can reach the internet.", c.Subject)
	default:
		n.say("The other containers on the external network %s, such as a proxy, are cut off from this project.", c.Subject)
		if c.Extra["route"] == nil && !p.addRoute(c.Service) {
			n.say("To serve a service over HTTPS in the proxy's place, give it a route, which is open to everyone:")
			n.say("  x-supnode: {route: {hosts: [HOST], port: PORT}}")
		}
	}
}

// addRoute replaces the proxy of a service, and reports whether the service names a host for that. A route that could
// expose more than the proxy did, or that the cluster would refuse, is only a comment.
func (p *proposal) addRoute(s cause.Service) bool {
	site := siteOf(p.project.Config(), s)
	if len(site.hosts) == 0 {
		return false
	}
	for _, host := range site.hosts {
		if other := cmp.Or(p.routes[host+site.path], s.Name); other != s.Name {
			site.obstacle = other + " has the same address"
		}
	}
	for _, name := range p.project.Config().ServiceNames() {
		for _, port := range p.project.Config().Services[name].Ports {
			if port.Published == "80" || port.Published == "443" {
				site.obstacle = cmp.Or(site.obstacle, name+" publishes a port that routes need")
			}
		}
	}
	if site.obstacle != "" {
		n := accept(&p.root, "networks").say("%s gets no route, because %s. This one would be open to everyone:", s.Name, site.obstacle)
		n.say("  x-supnode: {route: %s}", site)
		return true
	}
	for _, host := range site.hosts {
		p.routes[host+site.path] = s.Name
	}
	p.service(s).at("x-supnode", "route").set(site.String()).say("The cluster serves %s to everyone over HTTPS, in place of the proxy, "+
		"whose own access rules, headers and certificates no longer apply. Point the DNS records at the nodes.", s.Name)
	return true
}

// site is what a service tells Traefik, caddy-docker-proxy or nginx-proxy.
type site struct {
	hosts    []string
	path     string
	ports    []string
	sticky   bool
	obstacle string // why a route is not its equivalent
}

func (s site) String() string {
	text := fmt.Sprintf("{hosts: [%s], port: %s", strings.Join(s.hosts, ", "), append(s.ports, "PORT")[0])
	if s.path != "" {
		text += ", path: " + s.path
	}
	if s.sticky {
		text += ", sticky: true"
	}
	return text + "}"
}

var (
	hostName   = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]*[a-z0-9])?\.)+[a-z]([a-z0-9-]*[a-z0-9])?$`)
	hostRule   = regexp.MustCompile(`Host\(([^)]*)\)`)
	simpleRule = regexp.MustCompile("^(?:Host\\([^)]*\\)(?:\\|\\|Host\\([^)]*\\))*|Host\\([^)]*\\)&&PathPrefix\\(`((?:/[\\w-]+)*)/?`\\))$")
	upstreams  = regexp.MustCompile(`^\{\{ *upstreams *(\d*) *\}\}$`)
)

const (
	hasMiddleware = "its proxy has settings that may restrict access or rewrite requests"
	hasRules      = "its proxy has rules that one route cannot express"
)

func siteOf(project *types.Project, service cause.Service) (s site) {
	settings := proxylabels.Settings(project, service.ServiceConfig)
	if settings["traefik.enable"] == "false" {
		return s
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		s.read(name, settings)
	}
	if proxylabels.Protection(project, service.ServiceConfig, s.path != "") != "" {
		s.obstacle = cmp.Or(s.obstacle, hasMiddleware)
	}
	if len(s.ports) == 0 {
		for _, port := range service.Ports {
			s.addPort(fmt.Sprint(port.Target))
		}
		for _, port := range service.Expose {
			s.addPort(strings.TrimSuffix(port, "/tcp"))
		}
	}
	if len(s.ports) != 1 {
		s.ports, s.obstacle = nil, cmp.Or(s.obstacle, "its port is not known")
	}
	return s
}

// read interprets one label or variable.
func (s *site) read(name string, settings map[string]string) {
	value := settings[name]
	traefik := func(suffix string) bool {
		return strings.HasPrefix(name, "traefik.http.") && strings.HasSuffix(name, suffix)
	}
	switch {
	case name == "virtual_host", name == "caddy":
		s.addHosts(value)
	case name == "virtual_port", traefik(".server.port"):
		s.addPort(value)
	case name == "caddy.reverse_proxy" && upstreams.MatchString(value):
		s.addPort(cmp.Or(upstreams.FindStringSubmatch(value)[1], "80"))
	case traefik(".rule"):
		if m := simpleRule.FindStringSubmatch(strings.ReplaceAll(value, " ", "")); m == nil || len(s.hosts) > 0 && m[1] != s.path {
			s.obstacle = hasRules
		} else {
			s.path = m[1]
		}
		for _, m := range hostRule.FindAllStringSubmatch(value, -1) {
			s.addHosts(m[1])
		}
	case traefik(".middlewares"):
		for middleware := range strings.SplitSeq(strings.ToLower(value), ",") {
			prefix := "traefik.http.middlewares." + strings.TrimSuffix(strings.TrimSpace(middleware), "@docker")
			if settings[prefix+".redirectscheme.scheme"]+settings[prefix+".compress"] == "" {
				s.obstacle = hasMiddleware
			}
		}
	case traefik(".sticky.cookie"), traefik(".sticky.cookie.name"):
		s.sticky = value != "false"
	case traefik(".server.scheme") && value != "http", traefik(".service") && strings.HasSuffix(value, "@internal"):
		s.obstacle = hasRules
	case traefik(".entrypoints") && !proxylabels.PublicEntry.MatchString(value), traefik(".tls.options"),
		name == "network_access", strings.HasPrefix(name, "caddy."), strings.HasPrefix(name, "virtual_"):
		s.obstacle = hasMiddleware
	}
}

func (s *site) addHosts(list string) {
	for host := range strings.FieldsFuncSeq(strings.ToLower(list), func(r rune) bool { return strings.ContainsRune(", `\"", r) }) {
		if !hostName.MatchString(host) {
			s.obstacle = hasRules
		} else if !slices.Contains(s.hosts, host) {
			s.hosts = append(s.hosts, host)
		}
	}
}

func (s *site) addPort(text string) {
	if port, err := strconv.ParseUint(text, 10, 16); err == nil && !slices.Contains(s.ports, fmt.Sprint(port)) {
		s.ports = append(s.ports, fmt.Sprint(port))
	}
}
