//go:build linux

package guardian

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// trialTime is how long a replacement without a readiness check must stay up, capped at half of
// init_timeout.
const trialTime = time.Second

// readyCondition returns the command's readiness condition, or nil.
func (p Program) readyCondition(spawn agent.Spawn) *sup.Ready {
	if p.Ready == nil && (spawn.Route != nil || !spawn.Trial) && len(p.listenPorts(spawn)) > 0 {
		return p.listenProbe(spawn)
	}
	if p.Ready != nil || !spawn.Trial { // Trial marks a replacement that its rollout can still revert
		return p.Ready
	}
	after := trialTime
	if spawn.InitTimeout > 0 {
		after = min(after, time.Duration(spawn.InitTimeout)/2)
	}
	return &sup.Ready{After: sup.Of(after)}
}

// listenPorts returns the ports on which a command must listen to be ready, beginning with that of its route.
func (p Program) listenPorts(spawn agent.Spawn) (ports []int) {
	if spawn.Route != nil {
		ports = append(ports, p.port(spawn.Route.Port))
	}
	for _, published := range spawn.ListenPorts {
		if port := p.port(published); port != 0 && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return ports
}

// listenProbe returns the portProbe for the first of the listenPorts, which must not be empty.
func (p Program) listenProbe(spawn agent.Spawn) *sup.Ready { return portProbe(p.listenPorts(spawn)[0]) }

// portProbe returns a probe that passes once the command listens on a port. Its address has the form ":PORT". A
// manifest's probe must name a host, so ownPort can tell the two apart.
func portProbe(port int) *sup.Ready {
	return &sup.Ready{TCP: fmt.Sprint(":", port), Interval: sup.DefaultReadyInterval, Timeout: sup.DefaultProbeTimeout}
}

// ownPort returns the port of a probe that connects to the command itself, as its traffic does, or 0.
func (p Program) ownPort(tcp, http string) (port int) {
	if strings.HasPrefix(http, "/") {
		return p.port(0) // a URL without a host goes to the command's main port
	} else if number, ok := strings.CutPrefix(tcp, ":"); ok {
		port, _ = strconv.Atoi(number) // from portProbe
	}
	return port
}

// useHealthcheck turns the probes that refer to the image's HEALTHCHECK into command probes.
func (p *Program) useHealthcheck(image podman.Image) error {
	h, live, ready := image.Config.Healthcheck, p.Liveness, p.Ready
	if h == nil && (live != nil && live.Healthcheck || ready != nil && ready.Healthcheck) {
		return fmt.Errorf("image %s has no HEALTHCHECK; give the probe a command, tcp or http instead", p.Image.Short())
	}
	if live != nil && live.Healthcheck {
		p.Liveness = &sup.Liveness{
			Command: h.Command, Interval: cmp.Or(live.Interval, h.Interval), Timeout: cmp.Or(live.Timeout, h.Timeout),
			Failures: cmp.Or(live.Failures, h.Failures), InitialDelay: cmp.Or(live.InitialDelay, h.InitialDelay),
		}
	}
	if ready != nil && ready.Healthcheck {
		p.Ready = new(*ready)
		p.Ready.Healthcheck, p.Ready.Command, p.Ready.Timeout = false, h.Command, cmp.Or(ready.Timeout, h.Timeout)
	}
	return nil
}
