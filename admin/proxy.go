package admin

import (
	"net/http"
	"path"
	"strings"
)

// maxProxyJoins bounds the slashes that restoreSlashes tries to escape.
const maxProxyJoins = 16

// restoreSlashes repairs the name of a sub-supervisor after a proxy decoded its %2F, as nginx does
// when it strips a path prefix. Only proxied requests whose path matches no route are changed.
func (g *gate) restoreSlashes(r *http.Request) *http.Request {
	const prefix = "/v1/supervisors/"
	proxied := !r.ProtoAtLeast(1, 1) || r.Header.Get("X-Forwarded-For") != "" || r.Header.Get("Forwarded") != ""
	rest, found := strings.CutPrefix(r.URL.EscapedPath(), prefix)
	if !proxied || !found || path.Clean(r.URL.Path) != r.URL.Path {
		return r
	}
	try := r.Clone(r.Context())
	for joins := range min(strings.Count(rest, "/"), maxProxyJoins) + 1 {
		try.URL.RawPath = prefix + strings.Replace(rest, "/", "%2F", joins)
		for _, try.Method = range []string{r.Method, http.MethodGet, http.MethodPost} {
			if g.pattern(try) != "" {
				try.Method = r.Method
				return try
			}
		}
	}
	return r
}
