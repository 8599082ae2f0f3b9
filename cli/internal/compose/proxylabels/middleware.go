package proxylabels

import (
	"net/textproto"
	"slices"
	"strings"
)

// maxChain bounds the depth of chains of middleware, which may form a cycle.
const maxChain = 4

// maxUses bounds the middleware in one list, and with maxChain the work for a router.
const maxUses = 16

// openMiddleware lists the kinds of Traefik's middleware that admit every client.
var openMiddleware = []string{
	"addprefix", "buffering", "circuitbreaker", "compress", "contenttype", "errors", "grpcweb", "headers", "inflightreq",
	"ratelimit", "redirectregex", "redirectscheme", "replacepath", "replacepathregex", "retry", "stripprefix", "stripprefixregex",
}

// readMiddlewares applies the middleware that a label lists. What the project does not define, such as middleware
// from the proxy's own files, counts as protection.
func (s *Site) readMiddlewares(r *router, list label, all map[string]options, depth int) {
	names := words(list.value)
	if depth == 0 || len(names) > maxUses {
		s.refuse(list.name, Guard)
		return
	}
	for _, name := range names {
		o := all[ownName(name)]
		if o == nil {
			s.refuse(list.name, Guard)
		}
		for _, key := range o.keys() {
			kind, option, _ := strings.Cut(key, ".")
			switch l := o[key]; {
			case key == "chain.middlewares":
				s.readMiddlewares(r, l, all, depth-1)
			case key == "basicauth.users" && r.passwordLabel == "":
				r.passwordLabel, r.users = l.name, words(l.value)
			case key == "basicauth.usersfile" && r.passwordLabel == "": // the file is the proxy's
				r.passwordLabel = l.name
			case key == "basicauth.realm", key == "basicauth.removeheader":
			case (key == "ipallowlist.sourcerange" || key == "ipwhitelist.sourcerange") && r.allow == nil && l.value != "":
				r.allow = words(l.value)
			case key == "compress":
				r.compress = r.compress || l.value != "false"
			case kind == "redirectscheme" && o["redirectscheme.scheme"].value == "https":
			case kind == "headers" && r.readHeaders(option, l, o):
			case slices.Contains(openMiddleware, kind) && option != "allowedhosts":
				s.refuse(l.name, Effect)
			default:
				s.refuse(l.name, Guard)
			}
		}
	}
}

// headerOptions has the options of the middleware headers that set a header to their value.
var headerOptions = map[string]string{
	"contentsecuritypolicy": "Content-Security-Policy", "contentsecuritypolicyreportonly": "Content-Security-Policy-Report-Only",
	"custombrowserxssvalue": "X-Xss-Protection", "customframeoptionsvalue": "X-Frame-Options",
	"permissionspolicy": "Permissions-Policy", "referrerpolicy": "Referrer-Policy",
}

// headerSwitches has those that turn a fixed value on, unless an option gives another.
var headerSwitches = map[string]struct{ name, value string }{
	"browserxssfilter":   {"X-Xss-Protection", "1; mode=block"},
	"contenttypenosniff": {"X-Content-Type-Options", "nosniff"},
	"framedeny":          {"X-Frame-Options", "DENY"},
}

// readHeaders applies an option of the middleware headers, and reports whether a route can honor it.
func (r *router) readHeaders(option string, l label, all options) bool {
	custom, isCustom := strings.CutPrefix(option, "customresponseheaders.")
	fixed, isSwitch := headerSwitches[option]
	switch {
	case isCustom:
		r.setHeader(textproto.CanonicalMIMEHeaderKey(custom), l.value)
	case headerOptions[option] != "":
		r.setHeader(headerOptions[option], l.value)
	case isSwitch:
		if isTrue(l.value) && r.headers[fixed.name] == "" {
			r.setHeader(fixed.name, fixed.value)
		}
	case option == "stsseconds":
		value := "max-age=" + l.value
		if isTrue(all["headers.stsincludesubdomains"].value) {
			value += "; includeSubDomains"
		}
		if isTrue(all["headers.stspreload"].value) {
			value += "; preload"
		}
		r.setHeader("Strict-Transport-Security", value)
	case option == "customrequestheaders.x-forwarded-proto", option == "sslproxyheaders.x-forwarded-proto":
		return l.value == "https" // a route sends it
	default:
		return slices.Contains([]string{"stsincludesubdomains", "stspreload", "forcestsheader", "sslredirect"}, option)
	}
	return true
}
