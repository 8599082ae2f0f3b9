package proxylabels

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose/classify"
	"github.com/supnode/supnode/internal/secret/password"
	sup "github.com/supnode/supnode/supervisor"
)

// AcceptWord is the word for x-supnode.accept that serves a service without the labels that a route cannot honor.
const AcceptWord = "proxy-labels"

// Request is what the user has said about the route of a service.
type Request struct {
	Written   any // the route of x-supnode, or nil
	Flag      Flag
	Accepted  bool // see AcceptWord
	NeedsPort bool // the child has no PORT
	// OnlyProtection leaves out what a cluster below version 13 lacks, except for the password and the allowlist.
	OnlyProtection bool
}

// Route is the route of a service.
type Route struct {
	Fields map[string]any // nil if the service has no route
	Users  string         // the value of a secret that the caller must name in the field password
	// Unconfirmed is the address of a route that only the labels ask for, and that is open to everyone.
	Unconfirmed Flag
	// Refusals and Warnings quote no value of a label, which may be a password.
	Refusals, Warnings []string
	// IsAcceptable reports whether AcceptWord would remove a refusal, and drop no protection.
	IsAcceptable bool
}

// Route returns the route that serves the site. The fields that the user has written replace those of the labels.
func (s *Site) Route(q Request) Route {
	fields := map[string]any{}
	switch written := q.Written.(type) {
	case string:
		fields["hosts"] = []any{written}
	case map[string]any:
		maps.Copy(fields, written)
	}
	namesHost := fields["hosts"] != nil || q.Flag.Hosts != nil
	hasAddress := len(s.hosts) > 0 && !s.has(Address)
	var r Route
	if namesHost || q.Written != nil || hasAddress {
		r.Fields = fields
		s.fillAddress(fields, q)
		s.fillRules(&r, q)
	}
	s.report(&r, q, namesHost)
	if r.Fields == nil {
		return r
	}
	if fields["port"] == nil && q.NeedsPort {
		r.Refusals = append(r.Refusals, fmt.Sprintf("the route needs the container's port; pass --route %s=%.253s:PORT, "+
			"write route: {hosts: [HOST], port: PORT} in x-supnode, or list one port in expose",
			s.service.Name, append(classify.Strings(fields["hosts"]), "HOST")[0]))
	}
	if q.Written == nil && !namesHost && s.passwordLabel == "" && s.allow == nil {
		port, _ := fields["port"].(int)
		r.Unconfirmed = Flag{Hosts: s.hosts[:1], Port: port}
	}
	return r
}

func (s *Site) has(kind Kind) bool {
	return slices.ContainsFunc(s.problems, func(p Problem) bool { return p.Kind == kind })
}

// fillAddress sets the hosts, the path and the port. A flag that names one of the hosts confirms all of them.
func (s *Site) fillAddress(fields map[string]any, q Request) {
	hosts := classify.Strings(fields["hosts"])
	if fields["hosts"] == nil && !s.has(Address) {
		hosts = s.hosts
	}
	if len(union(hosts, q.Flag.Hosts)) > len(hosts) {
		hosts, fields["hosts"] = q.Flag.Hosts, nil
	}
	if fields["hosts"] == nil && hosts != nil {
		var list []any
		for _, host := range hosts {
			list = append(list, host)
		}
		fields["hosts"] = list
		if len(s.paths) == 1 && fields["path"] == nil {
			fields["path"] = s.paths[0]
		}
	}
	if path, _ := fields["path"].(string); !s.covers(strings.TrimRight(path, "/")) {
		s.refuse(s.label, Guard) // the proxy has kept the other paths private
	}
	if q.Flag.Port != 0 {
		fields["port"] = q.Flag.Port
	}
	if port := cmp.Or(s.port, classify.OnlyPort(s.service)); fields["port"] == nil && q.NeedsPort && port != 0 {
		fields["port"] = port
	}
}

// fillRules adds the protection and the treatment of responses.
func (s *Site) fillRules(r *Route, q Request) {
	fill := func(name string, value any, isSet bool) {
		if isSet && r.Fields[name] == nil {
			r.Fields[name] = value
		}
	}
	fill("allow", s.allow, s.allow != nil)
	fill("sticky", true, s.sticky)
	fill("compress", true, s.compress && !q.OnlyProtection)
	fill("headers", s.headers, s.headers != nil && !q.OnlyProtection)

	users := strings.Join(s.users, "\n") + "\n"
	entries, _ := password.Parse([]byte(users)) // the proxies have no plain passwords, so those are damaged hashes
	isUsable := len(entries) > 0 && !slices.ContainsFunc(entries, func(e password.Entry) bool { return !e.Bcrypt })
	switch written := r.Fields["password"]; {
	case s.passwordLabel == "":
	case written == sup.PasswordOff || written == false:
		s.refuse(s.passwordLabel, Guard)
	case written != nil:
	case isUsable:
		r.Users = users
	default:
		r.Refusals = append(r.Refusals, fmt.Sprintf("%.200s protects %s, but a route can take over only bcrypt hashes; "+
			"store a new line USER:PASSWORD with `supnode secrets put NAME`, and add x-supnode: {route: {password: NAME}}",
			s.passwordLabel, s.service.Name))
	}
}

// report turns the problems into refusals, or into warnings if the project accepts them.
func (s *Site) report(r *Route, q Request, namesHost bool) {
	name := s.service.Name
	for _, p := range s.problems {
		var refusal string
		switch {
		case p.Kind == Address && namesHost:
			continue
		case q.Accepted:
			r.Warnings = append(r.Warnings, fmt.Sprintf("%.200s has no effect on %s", p.Label, name))
			continue
		case p.Kind == Address:
			refusal = "one route cannot express the hosts, paths and ports of %.200s; choose one with --route %s=HOST:PORT"
		case p.Kind == Effect:
			refusal = "a route cannot do what %.200s does; to serve %s without that, add " + AcceptWord + " to x-supnode.accept"
			r.IsAcceptable = !s.has(Guard) && !s.has(Address)
		default:
			refusal = "%.200s may restrict access to %s in a way that a route cannot take over; if the service needs that, " +
				"give its route a password or allow, and then add " + AcceptWord + " to x-supnode.accept"
		}
		r.Refusals = append(r.Refusals, fmt.Sprintf(refusal, p.Label, name))
	}
}
