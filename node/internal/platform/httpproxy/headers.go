package httpproxy

import (
	"iter"
	"net/http"
	"slices"
	"strings"
)

// NewHeaders returns the value of Route.Headers. An empty value removes its header.
func NewHeaders(values map[string]string) http.Header {
	h := make(http.Header, len(values))
	for name, value := range values {
		// A name without values also keeps the server from adding its own Date.
		h[http.CanonicalHeaderKey(name)] = slices.DeleteFunc([]string{value}, func(v string) bool { return v == "" })
	}
	return h
}

// editHeaders applies the rules of the route to the headers of a final response.
func (x *exchange) editHeaders(h http.Header) {
	isOwn := x.response == nil
	for name, values := range x.route.Headers {
		if !isOwn || h[name] == nil || !slices.Contains(pageHeaders, name) {
			h[name] = slices.Clip(values) // so that no later Add writes to the table
		}
	}
	if x.route.Guard.Rules != "" {
		makePrivate(h)
	}
	if x.session != "" {
		h["Set-Cookie"] = append(h["Set-Cookie"], x.session)
	}
}

// cdnHeaders take precedence over Cache-Control in shared caches.
var cdnHeaders = []string{"Cdn-Cache-Control", "Cloudflare-Cdn-Cache-Control", "Surrogate-Control", "X-Accel-Expires"}

// makePrivate keeps a shared cache from serving a response to the clients that the route would refuse.
func makePrivate(h http.Header) {
	directives := []string{"private"}
	for directive := range listItems(h["Cache-Control"]) {
		name, _, _ := strings.Cut(directive, "=")
		if !slices.Contains([]string{"public", "private", "s-maxage"}, strings.ToLower(strings.TrimSpace(name))) {
			directives = append(directives, directive)
		}
	}
	h["Cache-Control"] = []string{strings.Join(directives, ", ")}
	for _, name := range cdnHeaders {
		delete(h, name)
	}
}

// listItems yields the trimmed items of a header that is a list. A comma within quotes separates none.
func listItems(lines []string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, line := range lines {
			start, quoted := 0, false
			for i := 0; i <= len(line); i++ {
				if i < len(line) && line[i] == '"' {
					quoted = !quoted
				} else if i == len(line) || line[i] == ',' && !quoted {
					if item := strings.TrimSpace(line[start:i]); item != "" && !yield(item) {
						return
					}
					start = i + 1
				}
			}
		}
	}
}

// listHas reports whether a header that is a list has an item, in any case.
func listHas(lines []string, want string) bool {
	for item := range listItems(lines) {
		if strings.EqualFold(item, want) {
			return true
		}
	}
	return false
}
