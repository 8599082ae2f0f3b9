package proxylabels

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

var (
	traefikLabel = regexp.MustCompile(`^traefik\.http\.(routers|services|middlewares)\.([^.]+)\.(.+)$`)
	// These match the usual names of the entry points on port 80, and on ports 80 and 443.
	plainEntry  = regexp.MustCompile(`(?i)^((http|web)[, ]*)+$`)
	publicEntry = regexp.MustCompile(`(?i)^((https?|web(-?secured?)?)[, ]*)*$`)
	// needlessOfRouter matches the options for certificates, and those that change nothing for a visitor.
	needlessOfRouter = regexp.MustCompile(`^(tls|tls\.certresolver|tls\.domains\[\d+\]\..+|priority|rulesyntax|observability\..+)$`)
)

// options holds the labels of one router, service or middleware, by the rest of their keys.
type options map[string]label

// group returns the options of each router, service or middleware, by its name.
func group(labels []label, section string) map[string]options {
	all := map[string]options{}
	for _, l := range labels {
		if m := traefikLabel.FindStringSubmatch(l.key); m != nil && m[1] == section {
			if all[m[2]] == nil {
				all[m[2]] = options{}
			}
			all[m[2]][m[3]] = l
		}
	}
	return all
}

func (o options) keys() []string { return slices.Sorted(maps.Keys(o)) }

// ownName returns the name of a service or middleware without the provider that reads labels.
func ownName(name string) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(name), "@docker"), "@swarm")
}

func (s *Site) readTraefik(project *types.Project, labels []label) (routers []*router) {
	if slices.ContainsFunc(labels, func(l label) bool { return l.key == "traefik.enable" && strings.EqualFold(l.value, "false") }) {
		return nil
	}
	for _, l := range labels {
		switch {
		case !strings.HasPrefix(l.key, "traefik."), traefikLabel.MatchString(l.key):
		case l.key == "traefik.enable", strings.HasPrefix(l.key, "traefik.docker."), strings.HasPrefix(l.key, "traefik.swarm."):
		case l.key == "traefik.constraint-label" && strings.Contains(l.value, "public"): // it selects one of several proxies
		default:
			s.refuse(l.name, Guard)
		}
	}
	var shared []label // any service can define middleware
	for _, name := range project.ServiceNames() {
		shared = append(shared, labelsOf(project, project.Services[name])...)
	}
	middlewares := group(append(shared, labels...), "middlewares")
	services, all := group(labels, "services"), group(labels, "routers")
	if len(all) == 0 && len(services) > 0 { // Traefik adds a router with its default rule
		all[""] = options{}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !onlyServesPlainHTTP(all[name], all) {
			routers = append(routers, s.readRouter(all[name], services, middlewares))
		}
	}
	return routers
}

// onlyServesPlainHTTP reports whether a router is on port 80, and has a counterpart for the same requests elsewhere.
// A route redirects plain HTTP, so that nothing which this router does is needed.
func onlyServesPlainHTTP(router options, all map[string]options) bool {
	isPlain := func(o options) bool { return plainEntry.MatchString(o["entrypoints"].value) }
	hasSameRule := func(o options) bool { return !isPlain(o) && o["rule"].value == router["rule"].value }
	return isPlain(router) && slices.ContainsFunc(slices.Collect(maps.Values(all)), hasSameRule)
}

func (s *Site) readRouter(o options, services, middlewares map[string]options) *router {
	r := &router{label: cmp.Or(o["rule"].name, o["middlewares"].name)}
	for _, key := range o.keys() {
		switch l := o[key]; {
		case key == "rule":
			m, ok := parseRule(l.value)
			r.hosts, r.paths = m.hosts, m.paths
			if !ok {
				s.refuse(l.name, Guard)
			} else if m.inexact {
				s.refuse(l.name, Address)
			}
		case key == "middlewares":
			s.readMiddlewares(r, l, middlewares, maxChain)
		case key == "service" && strings.Contains(ownName(l.value), "@"):
			s.refuse(l.name, Address)
		case key == "service", key == "entrypoints" && publicEntry.MatchString(l.value), needlessOfRouter.MatchString(key):
		case key == "tls.options" && l.value == "default":
		default:
			s.refuse(l.name, Guard)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		if len(services) == 1 || o["service"].value == "" || name == ownName(o["service"].value) {
			s.readService(r, services[name])
		}
	}
	return r
}

func (s *Site) readService(r *router, o options) {
	for _, key := range o.keys() {
		switch l := o[key]; {
		case key == "loadbalancer.server.port" && r.port != 0:
			s.refuse(l.name, Address)
		case key == "loadbalancer.server.port":
			r.port = s.readPort(l.name, l.value)
		case key == "loadbalancer.sticky", key == "loadbalancer.sticky.cookie":
			r.sticky = l.value != "false"
		case strings.HasPrefix(key, "loadbalancer.sticky.cookie."):
			r.sticky = true
		case key == "loadbalancer.server.scheme" && l.value == "http", key == "loadbalancer.passhostheader" && isTrue(l.value):
		default:
			s.refuse(l.name, Effect)
		}
	}
}
