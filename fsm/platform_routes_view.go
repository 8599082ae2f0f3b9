package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// The leader keeps what it obtains with ACME in secrets whose names no manifest or put can use.
const (
	ACMEPrefix  = "acme:" // followed by a host
	ACMEAccount = "acme-account:key"
)

// ACMEHost returns the host whose certificate the leader keeps in a secret.
func ACMEHost(secret string) (host string, ok bool) { return strings.CutPrefix(secret, ACMEPrefix) }

// Route is one host of a route.
type Route struct {
	Host     string         `cbor:"1,keyasint"`
	Path     string         `cbor:"2,keyasint"`
	Secret   string         `cbor:"3,keyasint,omitempty"` // holds the certificate; empty without TLS
	Owner    sup.Key        `cbor:"4,keyasint"`           // a child or replica set
	Nodes    []sup.NodeName `cbor:"5,keyasint,omitempty"` // the members that serve it, sorted
	Backends []Backend      `cbor:"6,keyasint,omitempty"`

	ResponseTimeout sup.Duration `cbor:"640,keyasint,omitempty" since:"6"`
	// Draining is set while a replica is stopping, which it may delay for its open requests, and until its
	// planned replacement runs.
	Draining bool `cbor:"641,keyasint,omitempty" since:"6"`

	Redirect string `cbor:"660,keyasint,omitempty" since:"6"` // the host to which its requests are redirected

	// StickyKey is set if the route is sticky. All nodes derive its cookies from this key, which visitors do not know.
	StickyKey string `cbor:"1120,keyasint,omitempty" since:"9"`

	// Guard is nil if every request may reach a replica. Otherwise Backends is empty; see Replicas.
	Guard    *Guard            `cbor:"1740,keyasint,omitempty" since:"13"`
	Compress bool              `cbor:"1741,keyasint,omitempty" since:"13"`
	Headers  map[string]string `cbor:"1742,keyasint,omitempty" since:"13"`
}

// Name identifies the route.
func (r *Route) Name() string { return r.Host + r.Path }

// UsesACME reports whether the cluster obtains the certificate.
func (r *Route) UsesACME() bool { return r.Secret == ACMEPrefix+r.Host }

// ServedBy reports whether a node accepts requests for the route.
func (r *Route) ServedBy(node sup.NodeName) bool {
	_, ok := slices.BinarySearch(r.Nodes, node)
	return ok
}

// hostSecrets maps a host to the secret that holds its certificate, or to "" without TLS.
type hostSecrets map[string]string

// newRoute returns the entry for the host at index i of spec.AllHosts. The first route of a host decides its secret.
func newRoute(owner sup.Key, spec *sup.Route, i int, secrets hostSecrets) Route {
	host := spec.AllHosts()[i]
	if _, known := secrets[host]; !known && spec.TLS == sup.TLSACME {
		secrets[host] = ACMEPrefix + host
	} else if !known {
		secrets[host] = spec.Secret()
	}
	r := Route{Host: host, Path: spec.Path, Secret: secrets[host], Owner: owner}
	if i >= len(spec.Hosts) { // AllHosts ends with the hosts that only redirect
		r.Redirect = spec.Hosts[0]
	}
	return r
}

// draftRoutes merges the declared routes by name. While an apply is in progress, they include both the old and
// the new ones.
func (s *State) draftRoutes(secrets hostSecrets) map[string]*routeDraft {
	drafts := map[string]*routeDraft{}
	var previous *sup.Route // replicas repeat their set's route
	for n, c := range s.declared(listening) {
		r := c.Route
		if r == nil || previous != nil && sameRouting(r, previous) {
			continue
		}
		previous = r
		for i, host := range r.AllHosts() {
			d := drafts[host+r.Path]
			if d == nil {
				d = &routeDraft{Route: newRoute(sup.Key{Supervisor: n, Child: c.ManifestID()}, r, i, secrets), rules: *r}
				drafts[d.Name()] = d
			} else if !sameRules(&d.rules, r) {
				d.disputed = true
				d.protectLike(r)
			}
			if r.Sticky {
				d.StickyKey = fmt.Sprint(s.Cluster(), " ", d.Owner)
			}
			d.ResponseTimeout = max(d.ResponseTimeout, r.ResponseTimeout)
			d.Nodes = append(d.Nodes, s.listeners(sup.PublishedPort{Nodes: r.Nodes})...)
		}
	}
	s.settleRules(drafts)
	return drafts
}

// addRoutes adds the routes to a table.
func (s *State) addRoutes(t *Services) {
	secrets := hostSecrets{}
	drafts := s.draftRoutes(secrets)
	t.Stopped = s.stoppedRoutes(drafts, secrets)
	if len(drafts)+len(t.Stopped) == 0 {
		return
	}
	names := slices.Sorted(maps.Keys(drafts))
	for _, name := range names {
		d := drafts[name]
		s.setRules(&d.Route, &d.rules, d.protection(drafts))
	}
	for sv := range s.supervisors.All() {
		sv.addRouteBackends(drafts)
	}
	t.Nodes, t.Secrets = s.serviceNodes(), map[string]int64{}
	addSecret := func(name string) {
		if x := s.Secret(name); x != nil {
			t.Secrets[name] = x.UpdatedAt
		}
	}
	for _, name := range names {
		r := drafts[name].Route
		slices.Sort(r.Nodes)
		r.Nodes = slices.Compact(r.Nodes)
		if r.Guard != nil {
			r.Guard.Backends, r.Backends = r.Backends, nil
		}
		t.Routes = append(t.Routes, r)
		addSecret(r.Secret)
		addSecret(r.PasswordSecret())
		if r.UsesACME() {
			addSecret(ACMEAccount)
		}
	}
	for _, r := range t.Stopped {
		addSecret(r.Secret)
	}
	if len(t.Stopped) > 0 {
		t.Bound = s.boundPorts()
	}
}

// sameRouting reports whether two routes add the same entries to the table.
func sameRouting(a, b *sup.Route) bool {
	sameNames := a.Path == b.Path && slices.Equal(a.AllHosts(), b.AllHosts())
	return sameNames && a.ResponseTimeout == b.ResponseTimeout && a.Sticky == b.Sticky && sameRules(a, b) && slices.Equal(a.Nodes, b.Nodes)
}

// addRouteBackends adds the running children of sv to their routes, and marks the routes of children that
// are being replaced as draining.
func (sv *supervisor) addRouteBackends(routes map[string]*routeDraft) {
	next := map[sup.ChildID]*sup.Route{} // a child that does not restart gets its new route at once
	if op := sv.record.Op; op != nil && op.Next != nil {
		for i := range op.Next.Children {
			if c := &op.Next.Children[i]; c.Route != nil {
				next[c.ID] = c.Route
			}
		}
	}
	if sv.replicas.publishers == 0 && len(next) == 0 {
		return
	}
	for c := range sv.children.All() {
		if c.Phase != Running && c.Phase != Placed && !c.isBeingReplaced() || c.IsSupervisor() {
			continue
		}
		for _, r := range []*sup.Route{c.Spec.Route, next[c.Key.Child]} {
			if r == nil || r.Port == 0 && !c.Spec.HasPort() {
				continue
			}
			for _, host := range r.AllHosts() {
				route := routes[host+r.Path]
				if route == nil { // no reachable state is known to lack it, but a panic here would end every server
					continue
				}
				if c.Spec.Route.IsProtected() && !route.IsProtected() { // an apply moves it to an open host or path
					continue
				}
				b := Backend{Key: c.Key, Inc: c.Inc, Node: c.Node, Port: cmp.Or(r.Port, c.Spec.Port)}
				if c.Phase == Placed && route.IsProtected() {
					route.Guard.Starting = append(route.Guard.Starting, b)
				}
				if c.Phase != Running {
					route.Draining = route.Draining || c.isBeingReplaced()
				} else if n := len(route.Backends); n == 0 || route.Backends[n-1].Key != c.Key {
					b.Ready, b.Version = !c.Disconnected() && !c.Unready(), route.versionOf(c.Spec)
					route.Backends = append(route.Backends, b)
				}
			}
		}
	}
}

// isBeingReplaced reports whether a child that is not running is stopping, or is starting after a planned stop.
func (c *Child) isBeingReplaced() bool {
	isStarting := (c.Phase == Placed || c.awaitsStart()) && c.PendingReason == "" && !c.Disconnected()
	wasStopped := c.LastExit != nil && (c.LastExit.Reason == sup.ExitShutdown || c.LastExit.Reason == sup.ExitKilled)
	isPlanned := c.Turn != nil || c.Swap != nil || wasStopped
	return c.Phase == Stopping || c.Part == partReplaced || isStarting && isPlanned
}

// versionOf returns Backend.Version. The command includes the digests of its image, bundle and files.
func (r *Route) versionOf(c *sup.ChildSpec) uint64 {
	if r.StickyKey == "" {
		return 0
	}
	h := sha256.New()
	for _, arg := range c.Args {
		h.Write(arg)
	}
	return binary.BigEndian.Uint64(h.Sum(nil))
}

// ListenersWith returns the nodes of the routes and the published ports once the children of spec are
// added to its supervisor, or replace its tree if whole is set. Unless spec publishes a port, it may omit the
// routes that exist already, because no new port can conflict with them.
func (s *State) ListenersWith(spec *sup.Spec, whole bool) Services {
	t, seen := Services{Nodes: s.serviceNodes()}, map[sup.Key]bool{}
	add := func(n sup.Name, c *sup.ChildSpec) {
		k := sup.Key{Supervisor: n, Child: c.ManifestID()}
		if seen[k] {
			return
		}
		seen[k] = true
		for _, p := range c.Publish {
			t.Ports = append(t.Ports, Service{Listen: p.Listen, Owner: k, Nodes: s.listeners(p)})
		}
		if r := c.Route; r != nil {
			route := Route{Owner: k, Secret: r.Secret(), Nodes: s.listeners(sup.PublishedPort{Nodes: r.Nodes})}
			if r.TLS == sup.TLSACME {
				route.Secret = ACMEPrefix
			}
			t.Routes = append(t.Routes, route)
		}
	}
	for k, c := range spec.Workers(spec.Name, sup.DeclaredWorkers) {
		add(k.Supervisor, c)
	}
	wanted := allMentions
	if len(t.Ports) == 0 {
		wanted = mentionsOf(anyPublishedPort)
	}
	for n, c := range s.declaredWith(listening, wanted) {
		if !whole || TopLevel(n) != spec.Name {
			add(n, c)
		}
	}
	return t
}
