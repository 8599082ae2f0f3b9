package supervisor

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/api/phrase"
)

// Limits of a Route.
const (
	maxRouteHosts = 32
	maxHostBytes  = 253
	maxRoutePath  = 256
)

// The values of Route.TLS that are not the name of a secret.
const (
	TLSACME = "acme" // the cluster obtains a certificate for each host
	TLSOff  = "off"  // plain HTTP
)

// Route sends the HTTP requests for host names to a command or replica set (docs/guides/https.md). In
// JSON, a route with one host and no other field may be written as that host.
type Route struct {
	Hosts []string   `json:"hosts" doc:"Host names whose HTTP requests go to the command. *.example.com matches one label, and needs a tls other than acme." cbor:"1,keyasint"`
	Path  string     `json:"path,omitempty" doc:"Prefix of the paths that go to the command, such as /api. The longest match wins. Default: /." cbor:"2,keyasint,omitempty"`
	Port  int        `json:"port,omitempty" doc:"Port at which the command serves HTTP. Default: its PORT." cbor:"3,keyasint,omitempty"`
	TLS   string     `json:"tls,omitempty" doc:"Source of the certificate: acme (the default), off for plain HTTP, or a secret with a PEM certificate chain and key." cbor:"4,keyasint,omitempty"`
	Nodes []NodeName `json:"nodes,omitempty" doc:"Nodes that serve the route and get its key. Default: all nodes with exec." cbor:"5,keyasint,omitempty"`

	ResponseTimeout Duration `json:"response_timeout,omitempty" doc:"Time that a replica has to begin its response, after which the client gets 504. Default: no limit." cbor:"640,keyasint,omitempty" since:"6"`

	RedirectFrom []string `json:"redirect_from,omitempty" doc:"Host names whose requests are redirected to the first of hosts. They need a certificate too." cbor:"660,keyasint,omitempty" since:"6"`

	Sticky bool `json:"sticky,omitempty" doc:"Keep each visitor on one replica with a cookie." cbor:"1120,keyasint,omitempty" since:"9"`

	Password string          `json:"password,omitempty" doc:"Secret with lines USER:PASSWORD, of which a visitor must enter one. off keeps the route open below a protected path." cbor:"1740,keyasint,omitempty" since:"13"`
	Allow    AllowList       `json:"allow,omitzero" doc:"Addresses and CIDR ranges of the only clients that the route admits." cbor:"1741,keyasint,omitempty" since:"13"`
	Compress bool            `json:"compress,omitempty" doc:"Compress textual responses with gzip." cbor:"1742,keyasint,omitempty" since:"13"`
	Headers  ResponseHeaders `json:"headers,omitempty" doc:"Headers that replace those of each response. An empty value removes one." cbor:"1743,keyasint,omitempty" since:"13"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *Route) UnmarshalJSON(b []byte) error {
	if bytes.HasPrefix(b, []byte(`"`)) {
		*r = Route{Hosts: []string{""}}
		return json.Unmarshal(b, &r.Hosts[0])
	}
	type object Route
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if d.Decode((*object)(r)) != nil {
		return fmt.Errorf("invalid route %.100s: %s", b, phrase.RouteForms)
	}
	// A variable that expands to nothing must not open a site.
	var given struct{ Password, Allow json.RawMessage }
	_ = json.Unmarshal(b, &given) // b was just decoded
	if given.Password != nil && r.Password == "" {
		return errors.New("invalid route: password is empty; name a secret, or write off")
	}
	if given.Allow != nil && r.Allow == nil {
		r.Allow = AllowList{} // which is invalid
	}
	return nil
}

// Secret returns the name of the secret that holds the certificate, or "". r may be nil.
func (r *Route) Secret() string {
	if r == nil || r.TLS == TLSACME || r.TLS == TLSOff {
		return ""
	}
	return r.TLS
}

// AllHosts returns Hosts, followed by RedirectFrom.
func (r *Route) AllHosts() []string { return append(slices.Clip(r.Hosts), r.RedirectFrom...) }

// Held tells package format that wildcard hosts are new values of an old field.
func (r Route) Held() (place string, v any) {
	return "", struct {
		Wildcard bool `json:"wildcard hosts" since:"6"`
	}{slices.ContainsFunc(r.Hosts, isWildcard)}
}

func isWildcard(host string) bool { return strings.HasPrefix(host, "*.") }

// normalized fills in the defaults and spells hosts and paths in one way, so that they can be compared.
func (r *Route) normalized() *Route {
	if r == nil {
		return nil
	}
	out := &Route{
		Path: cmp.Or(strings.TrimSuffix(r.Path, "/"), "/"), Port: r.Port, TLS: cmp.Or(r.TLS, TLSACME),
		Nodes: append([]NodeName(nil), r.Nodes...),
	}
	out.ResponseTimeout, out.Sticky = r.ResponseTimeout, r.Sticky
	out.Password, out.Allow, out.Compress, out.Headers = r.Password, slices.Clone(r.Allow), r.Compress, r.Headers.normalized()
	for _, host := range r.Hosts {
		out.Hosts = append(out.Hosts, strings.ToLower(host))
	}
	for _, host := range r.RedirectFrom {
		out.RedirectFrom = append(out.RedirectFrom, strings.ToLower(host))
	}
	return out
}

var (
	// The last label begins with a letter, which excludes IP addresses.
	hostName  = regexp.MustCompile(`^(\*\.)?([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z]([a-z0-9-]{0,61}[a-z0-9])?$`)
	routePath = regexp.MustCompile(`^/[A-Za-z0-9._~@:+=,/-]*$`)
)

// routeClaims records the routes of a manifest.
type routeClaims struct {
	owners map[string]publisher // by host and path
	tls    map[string]string    // by host

	distinct []locatedRoute // without the repetitions of replicas
}

type locatedRoute struct {
	location string
	route    *Route
}

// route validates the route of a child and reserves it within the manifest.
func (v *validator) route(at string, c ChildSpec) {
	r := c.Route.normalized()
	switch {
	case r == nil:
		return
	case c.Behavior != ExecBehavior || c.Schedule != nil || c.IsJob():
		v.add(at+"route", "only commands that run continuously can have a route")
		return
	case v.copies > 1:
		v.add(at+"route", "an enclosing sub-supervisor has a count; set count on this child instead")
		return
	case len(r.Hosts) == 0 || len(r.Hosts) > maxRouteHosts:
		v.add(at+"route.hosts", "a route needs 1 to %d hosts, not %d", maxRouteHosts, len(r.Hosts))
		return
	case len(r.RedirectFrom) > maxRouteHosts:
		v.add(at+"route.redirect_from", "%d hosts exceed the limit of %d", len(r.RedirectFrom), maxRouteHosts)
		return
	case len(r.RedirectFrom) > 0 && isWildcard(r.Hosts[0]):
		v.add(at+"route.redirect_from", "redirects lead to the first of hosts, which must not be a wildcard")
		return
	case len(r.Nodes) > maxPublishedNodes:
		v.add(at+"route.nodes", "%d nodes exceed the limit of %d", len(r.Nodes), maxPublishedNodes)
		return
	}
	if len(r.Path) > maxRoutePath || !routePath.MatchString(r.Path) || path.Clean(r.Path) != r.Path {
		v.add(at+"route.path", "%.100q is not a path prefix; use whole segments without wildcards, such as /api", c.Route.Path)
	}
	if r.Port < 0 || r.Port > maxPort {
		v.add(at+"route.port", "%d is not between 1 and %d", r.Port, maxPort)
	}
	if r.ResponseTimeout < 0 {
		v.add(at+"route.response_timeout", "use a positive duration, such as 30s, or leave it out for no limit")
	}
	if name := r.Secret(); name != "" && WrongSecretName(name) != "" {
		v.add(at+"route.tls", "use acme, off, or the name of a secret that holds a certificate and its key")
	}
	for i, node := range r.Nodes {
		if !node.Valid() {
			v.add(fmt.Sprintf("%sroute.nodes[%d]", at, i), "%s", node.Wrong())
		}
	}
	if v.routes.owners == nil {
		v.routes = routeClaims{owners: map[string]publisher{}, tls: map[string]string{}}
	}
	v.routeRules(at, c, r)
	if n := len(v.routes.distinct); n == 0 || !reflect.DeepEqual(v.routes.distinct[n-1].route, r) {
		v.routes.distinct = append(v.routes.distinct, locatedRoute{at + "route", r})
	}
	set, _ := c.ID.nthOf() // the export of a set whose replicas differ lists them one by one
	own := publisher{location: at + "route", parent: at[:strings.LastIndexByte(at, '[')+1], set: set}
	hosts := r.AllHosts()
	for i, host := range hosts {
		switch other, taken := v.routes.owners[host+r.Path]; {
		case len(host) > maxHostBytes || !hostName.MatchString(host):
			v.add(own.location,
				"%.100q is not a host name, such as shop.example.com; leave out the scheme, port and path, and use no IP address", host)
		case isWildcard(host) && r.TLS == TLSACME:
			v.add(own.location,
				"the cluster cannot obtain a certificate for the wildcard %s; set tls to a secret that holds one, or to off", host)
		case taken && (set == "" || other.set != set || other.parent != own.parent || slices.Contains(hosts[:i], host)):
			v.add(own.location, "%s%s is already routed at %s", host, r.Path, other.location)
		case !taken && cmp.Or(v.routes.tls[host], r.TLS) != r.TLS:
			v.add(own.location, "another route of %s has a different tls; all routes of a host need the same", host)
		default:
			v.routes.owners[host+r.Path], v.routes.tls[host] = own, r.TLS
		}
	}
}

// RouteInfo is the status of one host of a route.
type RouteInfo struct {
	URL        string     `json:"url" output:"none" doc:"Has the port at which the responding node serves routes."`
	Supervisor Name       `json:"supervisor"`
	Child      ChildID    `json:"child" doc:"The child or replica set."`
	Ready      int        `json:"ready" doc:"Number of replicas that get requests."`
	Expires    *time.Time `json:"expires,omitempty" doc:"End of the certificate's validity. Omitted if there is no certificate."`
	Problems   []string   `json:"problems,omitempty" output:"none" doc:"Trouble with the certificate, and live nodes that cannot listen."`

	Requests int      `json:"requests,omitempty" doc:"Requests that ended within the last minute, on all nodes."`
	Failed   int      `json:"failed,omitempty" doc:"Those of them that failed."`
	Latency  Duration `json:"latency,omitempty" doc:"Their mean time until the response began."`
	Failure  string   `json:"failure,omitempty" output:"none" doc:"The cause, if a quarter of the recent requests have failed."`

	RedirectsTo string `json:"redirects_to,omitempty" output:"none" doc:"The host to which the requests are redirected."`

	Protected   bool `json:"protected,omitempty" doc:"The route has a password or allow." since:"13"`
	Maintenance bool `json:"maintenance,omitempty" doc:"Visitors get the maintenance notice of its app." since:"13"`
}
