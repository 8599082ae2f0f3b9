package podman

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// firewalld rejects forwarded packets unless a zone accepts them. Podman therefore adds the addresses of its
// containers to the zone trusted, but only to firewalld's runtime configuration, which a reload discards. The node
// adds them again itself. "podman network reload" would interrupt the containers, and cannot be repeated once it
// has failed.

// callZones makes busctl call a method of firewalld, if that runs. Unlike firewall-cmd, it takes only milliseconds.
const callZones = "--system --auto-start=no call org.fedoraproject.FirewallD1 /org/fedoraproject/FirewallD1 " +
	"org.fedoraproject.FirewallD1.zone "

var zoneSource = regexp.MustCompile(`"([0-9.]+/[0-9]+)"`)

// firewalldRuns asks the system bus, without which firewalld does not run.
func firewalldRuns(ctx context.Context) bool {
	const hasOwner = "--system call org.freedesktop.DBus /org/freedesktop/DBus org.freedesktop.DBus " +
		"NameHasOwner s org.fedoraproject.FirewallD1"
	ctx, cancel := context.WithTimeout(ctx, firewallTimeout)
	defer cancel()
	return strings.TrimSpace(listRules(ctx, "busctl", hasOwner)) == "b true"
}

// trustBridges returns the reasons that firewalld still cuts containers off. networks are those of the bridges.
func trustBridges(ctx context.Context, containers []netip.Addr, networks []netip.Prefix) (problems []string) {
	if !firewalldRuns(ctx) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, firewallTimeout)
	defer cancel()
	zones, err := exec.CommandContext(ctx, "busctl", strings.Fields(callZones+"getActiveZones")...).CombinedOutput()
	if err != nil {
		return []string{fmt.Sprintf("cannot check that firewalld lets containers reach other hosts; "+
			"see `firewall-cmd --get-active-zones`: %v: %.*s", err, maxError, strings.TrimSpace(string(zones)))}
	}
	for _, bridge := range bridgesOutsideZones(containers, string(zones), networks) {
		args := strings.Fields(callZones + "addSource ss trusted " + bridge.String())
		out, err := exec.CommandContext(ctx, "busctl", args...).CombinedOutput()
		if err != nil && !strings.Contains(string(out), "ALREADY_SET") { // a start may have added it meanwhile
			problems = append(problems, fmt.Sprintf("containers cannot reach other hosts, because firewalld has lost their addresses; "+
				"run `firewall-cmd --zone=trusted --add-source=%s`, which failed for the node: %v: %.*s",
				bridge, err, maxError, strings.TrimSpace(string(out))))
		}
	}
	return problems
}

// bridgesOutsideZones returns the networks of the containers whose addresses are in no zone. It ignores a source that
// is wider than that network, as 10.0.0.0/8 is, because it is meant for other hosts and its zone need not forward.
func bridgesOutsideZones(containers []netip.Addr, zones string, networks []netip.Prefix) (bridges []netip.Prefix) {
	sources := zoneSource.FindAllStringSubmatch(zones, -1)
	for _, addr := range containers {
		var bridge netip.Prefix
		for _, network := range networks {
			if network.Contains(addr) && network.Bits() > bridge.Bits() {
				bridge = network.Masked()
			}
		}
		inZone := slices.ContainsFunc(sources, func(match []string) bool {
			source, _ := netip.ParsePrefix(match[1])
			return source.Contains(addr) && source.Bits() >= bridge.Bits()
		})
		if bridge.IsValid() && !inZone && !slices.Contains(bridges, bridge) {
			bridges = append(bridges, bridge)
		}
	}
	return bridges
}

// bridgeNetworks returns the networks of Podman's bridges. No other network may be trusted.
func bridgeNetworks() (networks []netip.Prefix) {
	interfaces, _ := net.Interfaces() // without them, nothing is repaired
	for _, i := range interfaces {
		if !strings.Contains(i.Name, "podman") { // as in podman0 and cni-podman0
			continue
		}
		addrs, _ := i.Addrs()
		for _, addr := range addrs {
			if network, err := netip.ParsePrefix(addr.String()); err == nil {
				networks = append(networks, network)
			}
		}
	}
	return networks
}
