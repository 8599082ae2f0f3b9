package supervisor

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Limits of the rules of a Route and of a Maintenance.
const (
	maxAllowed          = 256 // entries of allow
	maxResponseHeaders  = 32
	maxHeaderBytes      = 16 << 10 // of all names and values
	maxMaintenanceBytes = 1024     // of the message
)

// PasswordOff is the value of Route.Password that leaves a route open below a protected path.
const PasswordOff = "off"

// PasswordSecret returns the name of the secret that holds the passwords, or "". r may be nil.
func (r *Route) PasswordSecret() string {
	if r == nil || r.Password == PasswordOff {
		return ""
	}
	return r.Password
}

// IsProtected reports whether the route has a password or a list of allowed clients. r may be nil.
func (r *Route) IsProtected() bool { return r != nil && (r.PasswordSecret() != "" || len(r.Allow) > 0) }

// Undercuts returns a host at which r, without saying so, is open below the path that protected guards. It returns ""
// if there is none. Both routes must have their defaults filled in.
func (r *Route) Undercuts(protected *Route) (host string) {
	isBelow := r.Path != protected.Path && strings.HasPrefix(r.Path, strings.TrimSuffix(protected.Path, "/")+"/")
	if !isBelow || !protected.IsProtected() || r.IsProtected() || r.Password == PasswordOff {
		return ""
	}
	for _, host := range r.Hosts {
		if slices.Contains(protected.Hosts, host) {
			return host
		}
	}
	return ""
}

// AllowList holds IP addresses and ranges in CIDR notation.
type AllowList []string

// Prefixes returns the valid entries.
func (l AllowList) Prefixes() (prefixes []netip.Prefix) {
	for _, entry := range l {
		if p, ok := parseRange(entry); ok {
			prefixes = append(prefixes, p)
		}
	}
	return prefixes
}

// parseRange spells IPv4 in one way, because a client's address is compared in that form.
func parseRange(text string) (_ netip.Prefix, ok bool) {
	if addr, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(addr.Unmap(), addr.Unmap().BitLen()), addr.Zone() == ""
	}
	const mappedBits = 96
	p, err := netip.ParsePrefix(text)
	if p.Addr().Is4In6() && p.Bits() >= mappedBits {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-mappedBits)
	}
	return p.Masked(), err == nil
}

func (v *validator) allowList(at string, l AllowList) {
	if len(l) > maxAllowed {
		v.add(at, "%d entries exceed the limit of %d", len(l), maxAllowed)
		return
	}
	for i, entry := range l {
		if _, ok := parseRange(entry); !ok {
			v.add(fmt.Sprintf("%s[%d]", at, i), "%.100q is not an IP address or a range, such as 192.0.2.0/24", entry)
		}
	}
}

// ResponseHeaders maps the names of headers to their values. In JSON, a value may also be a number or a boolean.
type ResponseHeaders map[string]string

// UnmarshalJSON implements json.Unmarshaler.
func (h *ResponseHeaders) UnmarshalJSON(b []byte) error {
	var values map[string]json.RawMessage
	if err := json.Unmarshal(b, &values); err != nil {
		return err
	}
	*h = ResponseHeaders{}
	for _, name := range sortedKeys(values) {
		var text string
		if raw := values[name]; raw[0] == '{' || raw[0] == '[' {
			return fmt.Errorf("the value of the header %.100q is not text", name)
		} else if json.Unmarshal(raw, &text) != nil {
			text = string(raw)
		}
		(*h)[name] = text
	}
	return nil
}

// framingHeaders describe one connection, or how a body is transferred.
var framingHeaders = []string{
	"connection", "content-encoding", "content-length", "content-range", "keep-alive", "proxy-authenticate",
	"proxy-authorization", "proxy-connection", "sec-websocket-accept", "sec-websocket-extensions", "te", "trailer",
	"transfer-encoding", "upgrade",
}

func (v *validator) responseHeaders(at string, headers ResponseHeaders) {
	if len(headers) > maxResponseHeaders {
		v.add(at, "%d headers exceed the limit of %d", len(headers), maxResponseHeaders)
		return
	}
	seen, size := map[string]bool{}, 0
	for _, name := range sortedKeys(headers) {
		value, lower := headers[name], strings.ToLower(name)
		switch {
		case !headerName.MatchString(name):
			v.add(at, "%.100q is not a header name; use letters, digits, - and _", name)
		case slices.Contains(framingHeaders, lower):
			v.add(at, "%s describes how a response is transferred, so a route cannot change it", name)
		case seen[lower]:
			v.add(at, "the header %.100s is listed twice", name)
		case !isOneLine(value):
			v.add(at, "the value of the header %.100s must be one line of text; in YAML, begin a folded value with >-", name)
		}
		seen[lower], size = true, size+len(name)+len(value)
	}
	if size > maxHeaderBytes {
		v.add(at, "the headers have %d bytes, which exceeds the limit of %d", size, maxHeaderBytes)
	}
}

func isOneLine(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

// normalized returns a copy, which is nil if it is empty.
func (h ResponseHeaders) normalized() ResponseHeaders {
	if len(h) == 0 {
		return nil
	}
	return maps.Clone(h)
}

// routeRules validates the fields password, allow and headers of the normalized route r of c.
func (v *validator) routeRules(at string, c ChildSpec, r *Route) {
	if name := r.PasswordSecret(); name != "" && WrongSecretName(name) != "" {
		v.add(at+"route.password", "use off, or the name of a secret whose lines have the form USER:PASSWORD")
	}
	if r.Allow != nil && len(r.Allow) == 0 {
		v.add(at+"route.allow", "the list is empty; add an address, or remove allow to admit every client")
	}
	v.allowList(at+"route.allow", r.Allow)
	v.responseHeaders(at+"route.headers", r.Headers)
	if r.IsProtected() {
		v.routedPort(at, c)
	}
	for _, other := range v.routes.distinct {
		if host := r.Undercuts(other.route); host != "" {
			v.add(at+"route", openBelowProtected, host+r.Path, host+other.route.Path)
		} else if host := other.route.Undercuts(r); host != "" {
			v.add(other.location, openBelowProtected, host+other.route.Path, host+r.Path)
		}
	}
}

const openBelowProtected = "%s would be open although %s is protected; give it a password or allow too, or write password: off"

// routedPort refuses the other ways from the network to the port of a protected route.
func (v *validator) routedPort(at string, c ChildSpec) {
	for i, p := range c.Publish {
		if c.Bypasses(p) {
			v.add(fmt.Sprintf("%spublish[%d]", at, i),
				"%s would serve the route's port without its password or allow; publish it on 127.0.0.1, or not at all", p.Listen)
		}
	}
	if c.Port != 0 && c.command().network().ContainerPort != 0 && c.isRoutedPort(0) {
		v.add(at+"port",
			"port %d is open on every address of the host, and would serve the container without the route's password or allow; "+
				"remove port", c.Port)
	}
}

// Bypasses reports whether a published port would lead from the network to the port of the child's protected route.
func (c *ChildSpec) Bypasses(p PublishedPort) bool {
	listen := p.Listen.AddrPort()
	return c.Route.IsProtected() && listen.IsValid() && !listen.Addr().IsLoopback() && c.isRoutedPort(p.Port)
}

// isRoutedPort reports whether the child's route leads to a port of its command. 0 stands for PORT.
func (c *ChildSpec) isRoutedPort(port int) bool {
	own := cmp.Or(c.command().network().ContainerPort, c.Port)
	resolve := func(port int) int {
		isOwn := port == 0 || port == c.Port || c.Count != nil && c.Port != 0 && port > c.Port && port-c.Port < *c.Count
		if isOwn {
			return own
		}
		return port
	}
	return resolve(port) == resolve(c.Route.Port)
}

// Maintenance makes the routes of an app answer with a notice and status 503 (docs/guides/https.md).
type Maintenance struct {
	Message string    `json:"message,omitempty" output:"none" doc:"Plain text that visitors see."`
	Allow   AllowList `json:"allow,omitempty" output:"none" doc:"Addresses and CIDR ranges of the clients that still reach the app."`
	Since   time.Time `json:"since,omitzero" readOnly:"true" doc:"When the maintenance began."`
}

// Validate returns the errors in a request for maintenance.
func (m Maintenance) Validate() []FieldError {
	var v validator
	if len(m.Message) > maxMaintenanceBytes || !isOneLine(m.Message) {
		v.add("message", "use one line of text of at most %d bytes", maxMaintenanceBytes)
	}
	v.allowList("allow", m.Allow)
	return v.errors
}
