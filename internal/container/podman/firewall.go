package podman

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

// firewallTimeout bounds a listing or a change of the host's rules.
const firewallTimeout = 10 * time.Second

// egressInterval is how often the host's rules for containers are checked.
const egressInterval = 15 * time.Second

var (
	// natSource matches the rules with which CNI and netavark select the addresses to masquerade.
	natSource    = regexp.MustCompile(`-s (\S+) .*-j (?:CNI|NETAVARK)-|ip saddr (\S+) jump`)
	defaultRoute = regexp.MustCompile(`(?m)^\S+\t00000000\t`)
)

// WatchEgress restores the rules that a reload of the host's firewall removes, until ctx is done. bridged
// returns the names of the running containers on the bridge, by their addresses.
func (e *Engine) WatchEgress(ctx context.Context, bridged func() map[netip.Addr]string) {
	// A reload interrupts a container's network, so it is not repeated if it adds no rule that natSource knows.
	for futile := false; poll.Sleep(ctx, egressInterval); {
		var problems []string
		if all := bridged(); len(all) > 0 {
			problems = append(hostEgressProblems(), forwardProblems(ctx)...)
			lost := unmasqueraded(all, natRules(ctx))
			futile = futile && len(lost) == len(all)
			if len(lost) > 0 && !futile {
				e.config.Log.Warn("the firewall rules of containers are missing; restoring them", "containers", len(lost))
				_, err := run(ctx, append([]string{"network", "reload"}, lost...)...)
				remaining := len(unmasqueraded(bridged(), natRules(ctx)))
				futile = err == nil && remaining > 0
				if err != nil && remaining > 0 {
					problems = append(problems, fmt.Sprintf("containers cannot reach other hosts, because their firewall rules "+
						"were removed; restart them, as `podman network reload` fails: %v", err))
				}
			}
			// With another driver for its firewall, Podman does not use the zone trusted.
			isLost := func(a netip.Addr) bool { return slices.Contains(lost, all[a]) }
			masqueraded := slices.DeleteFunc(slices.Collect(maps.Keys(all)), isLost)
			problems = append(problems, trustBridges(ctx, masqueraded, bridgeNetworks())...)
		}
		e.egress.Store(problems)
	}
}

// EgressProblems explains why containers on the bridge cannot reach other hosts.
func (e *Engine) EgressProblems() []string {
	problems, _ := e.egress.Load().([]string)
	return problems
}

func natRules(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, firewallTimeout)
	defer cancel()
	return listRules(ctx, "iptables", "-w -t nat -S POSTROUTING") + listRules(ctx, "nft", "list chain inet netavark POSTROUTING")
}

func listRules(ctx context.Context, program, args string) string {
	out, _ := exec.CommandContext(ctx, program, strings.Fields(args)...).Output() // a host may lack the program or the table
	return string(out)
}

// unmasqueraded returns the containers to which none of the rules applies.
func unmasqueraded(containers map[netip.Addr]string, rules string) (names []string) {
	sources := natSource.FindAllStringSubmatch(rules, -1)
	for addr, name := range containers {
		if !slices.ContainsFunc(sources, func(match []string) bool {
			prefix, _ := netip.ParsePrefix(match[1] + match[2])
			return prefix.Contains(addr)
		}) {
			names = append(names, name)
		}
	}
	return names
}

// hostEgressProblems does not report a host that has no way out itself, which is taken to be isolated on purpose.
func hostEgressProblems() (problems []string) {
	if value, _ := os.ReadFile("/proc/sys/net/ipv4/ip_forward"); string(value) == "0\n" {
		problems = append(problems,
			"containers cannot reach other hosts, because forwarding is off; set the sysctl net.ipv4.ip_forward to 1")
	}
	routes, _ := os.ReadFile("/proc/thread-self/net/route")
	addrs, _ := net.InterfaceAddrs()
	if !defaultRoute.Match(routes) && slices.ContainsFunc(addrs, func(addr net.Addr) bool {
		network, ok := addr.(*net.IPNet)
		return ok && network.IP.To4() == nil && network.IP.IsGlobalUnicast()
	}) {
		problems = append(problems, "containers cannot reach the internet, because their bridge uses IPv4 and the host has no "+
			"default route for IPv4; add one, or run them on the host's network")
	}
	return problems
}
