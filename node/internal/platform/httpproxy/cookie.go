package httpproxy

import "net/http"

// stickyCookie is the cookie of a sticky route in one exchange. It is zero for other routes.
type stickyCookie struct {
	name, path string
	received   string
	secure     bool // the client uses HTTPS
}

func readCookie(r *http.Request, route Route, secure bool) stickyCookie {
	if route.Cookie == "" {
		return stickyCookie{}
	}
	c := stickyCookie{name: route.Cookie, path: route.CookiePath, secure: secure}
	if received, err := r.Cookie(c.name); err == nil {
		c.received = received.Value
	}
	return c
}

// names reports whether the client is bound to a replica.
func (c stickyCookie) names(r Replica) bool { return c.received != "" && c.received == r.Cookie }

// update binds the client to the replica that has answered. It sets no cookie that the client already has, because
// most shared caches do not store such a response.
func (c stickyCookie) update(res *http.Response, r Replica) {
	if c.name == "" || r.Cookie == "" || c.names(r) {
		return
	}
	// The cookie grants nothing, so frames and requests from other sites may send it. Browsers allow that only with HTTPS.
	sameSite := "SameSite=Lax"
	if c.secure {
		sameSite = "Secure; SameSite=None"
	}
	res.Header.Add("Set-Cookie", c.name+"="+r.Cookie+"; Path="+c.path+"; HttpOnly; "+sameSite)
}
