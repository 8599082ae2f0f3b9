//go:build linux

package guardian

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// A route changes the checks of its command: the start also waits until the command listens, readiness
// is rechecked by default, and HTTP probes carry the headers that visitors' requests have.

const (
	// routeRecheck is the default of ready.recheck for a command with a route.
	routeRecheck sup.Duration = 5e9
	// routeRecheckTimeout is the least timeout of those rechecks. ready.timeout is chosen for a command
	// that is starting and has no traffic, but rechecks queue behind requests. A command that lets even
	// one of them time out counts as unready.
	routeRecheckTimeout sup.Duration = 30e9
)

// nextListenPort returns the port on which a starting command must listen once its current check has passed, or 0.
func (t *task) nextListenPort() int {
	ports, check := t.program.listenPorts(t.spawn), t.readiness
	shown := t.program.ownPort(check.spec.TCP, check.spec.HTTP)
	if check.awaitsListen { // the ports are checked in order
		ports = ports[slices.Index(ports, shown)+1:]
	}
	for _, port := range ports {
		if port != shown {
			return port
		}
	}
	return 0
}

// newRecheck returns the repeated readiness check of a command, or nil.
func (t *task) newRecheck(now agent.Instant) *recheck {
	ready := t.program.Ready
	if t.spawn.Route == nil || ready != nil && ready.Recheck != 0 {
		return newRecheck(ready, now)
	}
	if ready == nil || ready.Notify || ready.After > 0 {
		ready = t.program.listenProbe(t.spawn)
	}
	repeated := *ready
	repeated.Recheck = routeRecheck
	repeated.Failures = sup.DefaultProbeFailures
	repeated.Timeout = max(ready.Timeout, routeRecheckTimeout)
	v := newRecheck(&repeated, now)
	v.oneTimeout = true
	return v
}

// routeHeaders returns the headers that the route gives to requests, unless the probe is meant for
// another server.
func (t *task) routeHeaders(target string) map[string]string {
	r := t.spawn.Route
	if r == nil {
		return nil
	}
	if u, err := url.Parse(target); err == nil && !strings.HasPrefix(target, "/") {
		ip, _ := netip.ParseAddr(u.Hostname())
		local := u.Hostname() == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
		if !local || cmp.Or(u.Port(), "80") != strconv.Itoa(t.program.port(r.Port)) {
			return nil
		}
	}
	headers := map[string]string{"Host": r.Host, "X-Forwarded-Proto": "http"}
	if r.TLS {
		headers["X-Forwarded-Proto"] = "https"
	}
	return headers
}

// expectsProxyHeader reports whether a port of the command is published with proxy_protocol.
func (t *task) expectsProxyHeader(port int) bool {
	return slices.ContainsFunc(t.spawn.ProxyPorts, func(p int) bool { return t.program.port(p) == port })
}

// awaitedPort returns one of the listenPorts if the start waits only for that, or else 0.
func (t *task) awaitedPort() int {
	if t.spawn.Route == nil && len(t.spawn.ListenPorts) == 0 {
		return 0
	}
	return t.program.ownPort(t.readiness.spec.TCP, "")
}

// startLimit returns the limit of the condition that a start now waits for; see fsm.StartLimits.
func (t *task) startLimit() int64 {
	switch {
	case t.awaitsFirstConnection():
	case t.awaitedPort() == 0:
		return t.spawn.InitTimeout + t.start.listenedAfter.Load()
	case t.spawn.Route != nil:
		return max(t.spawn.InitTimeout, t.spawn.Route.ListenTimeout)
	}
	return max(t.spawn.InitTimeout, t.spawn.ListenTimeout)
}

// staysUpUnready reports whether the start ends at its limit without a kill.
func (t *task) staysUpUnready() bool {
	return t.awaitedPort() != 0 && t.spawn.Route != nil && t.spawn.Route.Proven
}

// limitAfterWaits returns startLimit for a start that has waited so long for a processor or a disk (S14b).
func (t *task) limitAfterWaits(waited int64) int64 {
	limit := t.startLimit()
	if t.spawn.MaxInitTimeout <= limit || t.staysUpUnready() {
		return limit
	}
	return limit + min(waited, t.spawn.MaxInitTimeout-limit)
}

// startDeadline returns when limitAfterWaits ends, or the extension that the command has asked for.
func (t *task) startDeadline(waited int64) agent.Instant {
	return max(t.start.deadline+(t.limitAfterWaits(waited)-t.spawn.InitTimeout), t.notify.initBy)
}

// awaitsFirstConnection reports whether the limit of the readiness condition has yet to begin.
func (t *task) awaitsFirstConnection() bool {
	return len(t.spawn.ReadyFrom) > 0 && t.start.listenedAfter.Load() == 0 && t.awaitedPort() == 0
}
