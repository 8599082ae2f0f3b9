//go:build linux

package guardian

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/supnode/supnode/node/agent"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// routeRecheck is the default of ready.recheck for a command with a route.
	routeRecheck sup.Duration = 5e9
	// routeRecheckTimeout is the least timeout of those rechecks. The timeout of a start suits an idle
	// command, but these probes queue behind requests. A command that exceeds it even once is hung.
	routeRecheckTimeout sup.Duration = 30e9
)

// listenProbe passes once the command listens on the port of its route. Its address has no host, which
// that of a manifest must have.
func (p Program) listenProbe(a agent.Spawn) *sup.Ready {
	return &sup.Ready{TCP: fmt.Sprint(":", p.port(a.Route.Port)), Interval: sup.DefaultReadyInterval, Timeout: sup.DefaultProbeTimeout}
}

// ownPort returns the port of a probe that connects to the command itself, as its traffic does, or 0.
func (p Program) ownPort(tcp, http string) (port int) {
	if strings.HasPrefix(http, "/") {
		return p.port(0)
	} else if number, ok := strings.CutPrefix(tcp, ":"); ok {
		port, _ = strconv.Atoi(number) // from listenProbe
	}
	return port
}

// mustStillListen reports whether a starting command has a route, and its readiness check does not show
// that it listens for that.
func (c *task) mustStillListen() bool {
	r, w := c.spawn.Route, c.readiness
	return r != nil && c.program.ownPort(w.spec.TCP, w.spec.HTTP) != c.program.port(r.Port)
}

// newRecheck returns the repeated readiness check of a command, or nil.
func (c *task) newRecheck(now agent.Instant) *recheck {
	ready := c.program.Ready
	if c.spawn.Route == nil || ready != nil && ready.Recheck != 0 {
		return newRecheck(ready, now)
	}
	if ready == nil || ready.Notify || ready.After > 0 {
		ready = c.program.listenProbe(c.spawn)
	}
	repeated := *ready
	repeated.Recheck, repeated.Failures, repeated.Timeout = routeRecheck, sup.DefaultProbeFailures, max(ready.Timeout, routeRecheckTimeout)
	v := newRecheck(&repeated, now)
	v.oneTimeout = true
	return v
}

// probeAsVisitor sends a probe with the headers of a route. Some servers show their health page only to
// localhost, so a refused probe is repeated without them. If checkHost is set, that does not excuse a
// server that refuses the host on other pages too, as Django (400) and Rails (403) do with an unknown one.
func probeAsVisitor(ctx context.Context, dial dialing, target string, routed, own map[string]string, checkHost bool) error {
	status, err := probeHTTP(ctx, dial, target, routed, own)
	if routed == nil || status/100 != 4 {
		return err
	}
	if _, failed := probeHTTP(ctx, dial, target, own); failed != nil {
		return err
	}
	if checkHost && (status == http.StatusBadRequest || status == http.StatusForbidden) {
		other, _ := url.Parse(target) // it has just been requested
		other.Path, other.RawQuery = "/robots.txt", ""
		visitor, _ := probeHTTP(ctx, dial, other.String(), routed, own)
		local, _ := probeHTTP(ctx, dial, other.String(), own)
		if visitor == 0 || visitor == status && local != status {
			return fmt.Errorf("%w, although localhost is served; allow the host in the application, or give the probe headers: {Host: localhost}", err)
		}
	}
	return nil
}

// routeHeaders returns the headers that the route gives to requests, unless the probe is meant for
// another server.
func (c *task) routeHeaders(target string) map[string]string {
	r := c.spawn.Route
	if r == nil {
		return nil
	}
	if u, err := url.Parse(target); err == nil && !strings.HasPrefix(target, "/") {
		ip, _ := netip.ParseAddr(u.Hostname())
		local := u.Hostname() == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
		if !local || cmp.Or(u.Port(), "80") != strconv.Itoa(c.program.port(r.Port)) {
			return nil
		}
	}
	headers := map[string]string{"Host": r.Host, "X-Forwarded-Proto": "http"}
	if r.TLS {
		headers["X-Forwarded-Proto"] = "https"
	}
	return headers
}
