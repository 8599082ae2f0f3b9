package httpproxy

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"strings"
)

// page is a response of the node itself. Both fields are plain text.
type page struct{ title, text string }

const pageLayout = `<!DOCTYPE html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>%[1]s</title>
<body style="font: 1.1rem/1.5 system-ui, sans-serif; max-width: 36rem; margin: 20vh auto; padding: 0 1.5rem">
<h1>%[1]s</h1>
<p>%[2]s</p>
<p><small>Status %[3]d</small></p>
</body>
</html>
`

// pageHeaders are those of a page that the headers of a route cannot change. A cached error would outlast its cause.
var pageHeaders = []string{"Content-Type", "Cache-Control", "Www-Authenticate", "Retry-After", "Location"}

// show sends a page as HTML to a browser, and as a line of text to other clients.
func (x *exchange) show(status int, p page) {
	h := x.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	body := p.text + "\n"
	h.Set("Content-Type", "text/plain; charset=utf-8")
	if strings.Contains(x.Request.Header.Get("Accept"), "text/html") {
		body = fmt.Sprintf(pageLayout, html.EscapeString(p.title), html.EscapeString(p.text), status)
		h.Set("Content-Type", "text/html; charset=utf-8")
	}
	x.WriteHeader(status)
	_, _ = io.WriteString(x, body) // Write records a failure
}

// refuse answers a request that reaches no replica.
func (x *exchange) refuse(status int, cause string) {
	x.show(status, page{http.StatusText(status), cause})
	x.Cause = cause
}

// announce answers with a status 503 that an operator has asked for.
func (x *exchange) announce(p page, cause string) {
	x.Header().Set("Retry-After", retryAfter)
	x.show(http.StatusServiceUnavailable, p)
	x.Cause, x.planned = cause, true
}
