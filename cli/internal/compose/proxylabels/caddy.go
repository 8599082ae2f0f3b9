package proxylabels

import (
	"net/textproto"
	"regexp"
	"slices"
	"strings"
)

var (
	// caddyLabel matches a label with its site block, its directive and the rest. Numbers order or repeat directives.
	caddyLabel = regexp.MustCompile(`(?i)^(caddy(?:_\d+)?)(?:\.(?:\d+_)?([^.]+?)(?:_\d+)?(?:\.(.+))?)?$`)
	upstreams  = regexp.MustCompile(`^\{\{ *upstreams *(?:http *)?(\d*) *\}\}$`)
	caddyHost  = regexp.MustCompile(`^(?:https?://)?([^:/]+)(?::(?:80|443))?$`)
	// plainHeader matches a header that is set or removed, rather than appended to, matched or made of placeholders.
	plainHeader = regexp.MustCompile(`^(-?)(\w[\w-]*)(?: +"([^"{}\\]*)"| +([^"{} ]+))? *$`)
)

// openDirectives lists the directives of Caddy that admit every client.
var openDirectives = []string{"header", "redir", "request_body", "request_header", "rewrite", "uri"}

func (s *Site) readCaddy(labels []label) (routers []*router) {
	blocks := map[string]*router{}
	for _, l := range labels {
		m := caddyLabel.FindStringSubmatch(l.name)
		if m == nil {
			continue
		}
		if blocks[m[1]] == nil {
			blocks[m[1]] = &router{label: m[1]}
			routers = append(routers, blocks[m[1]])
		}
		s.readDirective(blocks[m[1]], l, strings.ToLower(m[2]), m[3])
	}
	return routers
}

func (s *Site) readDirective(r *router, l label, directive, rest string) {
	isPassword := directive == "basicauth" || directive == "basic_auth"
	upstream := upstreams.FindStringSubmatch(l.value)
	header := plainHeader.FindStringSubmatch(strings.TrimSpace(rest + " " + l.value))
	switch {
	case directive == "":
		for _, address := range words(strings.ToLower(l.value)) {
			if m := caddyHost.FindStringSubmatch(address); m == nil {
				s.refuse(l.name, Guard) // another port or a path can be private
			} else {
				r.hosts = union(r.hosts, m[1:])
			}
		}
	case directive == "reverse_proxy" && rest == "" && upstream != nil && r.port == 0:
		r.port = 80
		if upstream[1] != "" {
			r.port = s.readPort(l.name, upstream[1])
		}
	case isPassword && rest != "":
		r.passwordLabel, r.users = l.name, append(r.users, rest+":"+strings.Trim(l.value, `"`))
	case isPassword && slices.Contains([]string{"", "*", "/*", "bcrypt"}, l.value):
		r.passwordLabel = l.name
	case directive == "encode":
		r.compress = true
	case directive == "header" && rest+l.value == "":
	case directive == "header" && header != nil && (header[1] == "-") == (header[3]+header[4] == ""):
		r.setHeader(textproto.CanonicalMIMEHeaderKey(header[2]), header[3]+header[4])
	case directive == "log", directive == "tls" && !strings.Contains(l.key, "client_auth"):
	case slices.Contains(openDirectives, directive) && !strings.HasPrefix(l.value, "@"),
		directive == "reverse_proxy" && rest != "":
		s.refuse(l.name, Effect)
	default:
		s.refuse(l.name, Guard)
	}
}
