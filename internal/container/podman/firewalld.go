package podman

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"time"
)

// firewalld rejects forwarded packets unless a zone accepts them. Podman therefore adds the addresses of its
// containers to the zone trusted, but only to firewalld's runtime configuration, which a reload discards.

// activeZones makes busctl print each zone's sources. Unlike firewall-cmd, it takes only milliseconds.
const activeZones = "--system --auto-start=no call org.fedoraproject.FirewallD1 /org/fedoraproject/FirewallD1 " +
	"org.fedoraproject.FirewallD1.zone getActiveZones"

// maxRepairPause bounds the pause between reloads that do not help, each of which interrupts the containers.
const maxRepairPause = 10 * time.Minute

var zoneSource = regexp.MustCompile(`"([0-9.]+/[0-9]+)"`)

// unknownToFirewalld returns the containers whose addresses firewalld has in no zone, if it runs.
func unknownToFirewalld(ctx context.Context, containers map[netip.Addr]string) []string {
	ctx, cancel := context.WithTimeout(ctx, firewallTimeout)
	defer cancel()
	zones := listRules(ctx, "busctl", activeZones)
	if zones == "" {
		return nil
	}
	return outsideZones(containers, zones, hostNetworks())
}

// outsideZones ignores a source that is wider than the container's bridge, which is among networks. Such a source,
// as in 10.0.0.0/8, is meant for other hosts, and its zone need not forward.
func outsideZones(containers map[netip.Addr]string, zones string, networks []netip.Prefix) (names []string) {
	sources := zoneSource.FindAllStringSubmatch(zones, -1)
	for addr, name := range containers {
		bridgeBits := 0
		for _, network := range networks {
			if network.Contains(addr) {
				bridgeBits = max(bridgeBits, network.Bits())
			}
		}
		if !slices.ContainsFunc(sources, func(match []string) bool {
			source, _ := netip.ParsePrefix(match[1])
			return source.Contains(addr) && source.Bits() >= bridgeBits
		}) {
			names = append(names, name)
		}
	}
	return names
}

func hostNetworks() (networks []netip.Prefix) {
	addrs, _ := net.InterfaceAddrs() // without them, every source counts
	for _, addr := range addrs {
		if network, err := netip.ParsePrefix(addr.String()); err == nil {
			networks = append(networks, network)
		}
	}
	return networks
}

// zoneRepair has Podman tell firewalld about containers again.
type zoneRepair struct {
	pause   time.Duration // after the next attempt that fails
	next    time.Time
	problem string // of the last attempt
}

// run returns the reason that firewalld still cuts containers off, or "".
func (z *zoneRepair) run(ctx context.Context, e *Engine, bridged func() map[netip.Addr]string) (problem string) {
	lost := unknownToFirewalld(ctx, bridged())
	if len(lost) > 0 && time.Now().After(z.next) {
		e.config.Log.Warn("firewalld has lost the addresses of containers; restoring them", "containers", len(lost))
		z.problem = "containers cannot reach other hosts, because firewalld has lost their addresses, and "
		if err := reloadNetworks(ctx, lost); err != nil {
			z.problem += "`podman network reload` fails: " + err.Error()
		} else {
			z.problem += "`podman network reload` does not restore them; add the subnet of podman0 to the zone trusted"
		}
		z.next = time.Now().Add(z.pause) // the first repetition is prompt, since firewalld may have been reloaded again
		z.pause = min(2*z.pause+egressInterval, maxRepairPause)
		lost = unknownToFirewalld(ctx, bridged())
	}
	if len(lost) == 0 {
		*z = zoneRepair{}
	}
	return z.problem
}
