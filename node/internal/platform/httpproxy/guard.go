package httpproxy

import (
	"cmp"
	"errors"
	"net/http"
	"net/netip"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

const (
	// passwordsWait is how long a request waits for the node to fetch the passwords, which follow a table.
	passwordsWait = 2 * time.Second
	// maxRechecks bounds how often one request is checked again because the rules of its route have changed.
	maxRechecks = 4
	// retryAfter is the advice, in seconds, of a route that is in maintenance or stopped.
	retryAfter = "120"
)

// errRulesChanged means that a request was checked under other rules than those of the replica that it would reach.
var errRulesChanged = errors.New("the rules of the route are changing")

// Guard decides which requests of a route may reach a replica. The zero value admits all.
type Guard struct {
	// Rules is equal for guards that decide alike, and empty for the zero value.
	Rules         string
	Allow         []netip.Prefix // nil admits every client
	Maintenance   *Maintenance
	NeedsPassword bool
	Passwords     *Passwords // nil until the node has the current ones
}

// Maintenance is a notice that replaces the responses of a route.
type Maintenance struct {
	Message string
	Allow   []netip.Prefix // the clients that are exempt
}

func (g *Guard) excludes(client netip.Addr) bool { return g.Allow != nil && !contains(g.Allow, client) }

func (g *Guard) showsNotice(client netip.Addr) bool {
	return g.Maintenance != nil && !contains(g.Maintenance.Allow, client)
}

// admit reports whether a request may be forwarded. Otherwise it has answered, or has asked for another check.
func (p *Proxy) admit(x *exchange, r *http.Request, secure bool) bool {
	switch g := &x.route.Guard; {
	case g.excludes(x.Client):
		x.refuse(http.StatusForbidden, "the address "+x.Client.Unmap().String()+" is not allowed")
		x.Cause = "the route does not allow the client's address"
	case g.showsNotice(x.Client):
		x.announce(page{"Down for maintenance", cmp.Or(g.Maintenance.Message, "This site is down for maintenance, and will be back soon.")},
			"the app is in maintenance")
	case x.route.Stopped:
		x.announce(page{"Service Unavailable", "This site is not running."}, "the app is stopped")
	case !g.NeedsPassword:
		return true
	case g.Passwords != nil:
		return p.authenticate(x, r, secure)
	case p.awaitPasswords(x):
		x.recheck()
	default:
		x.refuse(http.StatusServiceUnavailable, "passwords cannot be checked at the moment")
		x.Cause = "no server has provided a usable secret for the route's password"
	}
	return false
}

// awaitPasswords reports whether the route has stopped lacking its passwords in time.
func (p *Proxy) awaitPasswords(x *exchange) bool {
	for time.Since(x.began) < passwordsWait && poll.Sleep(x.Request.Context(), pollInterval) {
		if g := p.cluster.Table().Routes[x.Route].Guard; !g.NeedsPassword || g.Passwords != nil {
			return true
		}
	}
	return false
}

// recheck has the request begin again with the current table. Nothing of it may have been sent or answered.
func (x *exchange) recheck() {
	if x.rechecks == maxRechecks {
		x.refuse(http.StatusServiceUnavailable, errRulesChanged.Error())
		return
	}
	x.rechecks, x.again = x.rechecks+1, true
}

// Supersede ends the streams that have not passed the given rules of their route. It is for a proxy that gets no more
// tables, and whose clients reconnect to its successor. rules has Guard.Rules of each route with a guard.
func (p *Proxy) Supersede(rules map[string]string) {
	p.mu.Lock()
	p.laterRules = rules
	keep := p.keep
	p.mu.Unlock()
	p.Retain(keep)
}

// isRevoked reports whether the current rules would refuse a request that earlier ones have admitted. It needs the lock.
func (p *Proxy) isRevoked(x *exchange) bool {
	if rules, isGuarded := p.laterRules[x.Route]; isGuarded && rules != x.route.Guard.Rules {
		return true
	}
	g := p.cluster.Table().Routes[x.Route].Guard
	switch {
	case g.Rules == x.route.Guard.Rules:
		return false
	case g.excludes(x.Client), g.showsNotice(x.Client):
		return true
	}
	return g.NeedsPassword && !g.Passwords.equal(x.route.Guard.Passwords)
}
