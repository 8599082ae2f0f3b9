package podman

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Podman 5 accepts the packets of containers in a table of nftables of its own. A packet must pass every table,
// so ufw and Docker still drop it in the chain FORWARD of iptables. These rules let containers open connections
// and get the replies, as Podman's driver for iptables does. They admit no connection to a container.
var egressRules = []string{
	"-i podman0 -m comment --comment supnode -j ACCEPT",
	"-o podman0 -m conntrack --ctstate RELATED,ESTABLISHED -m comment --comment supnode -j ACCEPT",
}

// nftBridges is the set of names that Podman's bridge has with netavark, and with CNI, as on Debian 12.
const nftBridges = "{ podman0, cni-podman0 }"

var (
	// forwardDefault matches the rule with which a firewall begins to handle all packets that no other rule has matched.
	forwardDefault = regexp.MustCompile(`^-A FORWARD -j (DROP|REJECT|ufw-after-logging-forward)\b`)
	podmanForward  = regexp.MustCompile(`-j (NETAVARK_|CNI-)FORWARD$`)

	nftTable        = regexp.MustCompile(`(?ms)^table ((?:ip|inet) [\w-]+) \{.*?^\}`)
	nftDropsForward = regexp.MustCompile(`chain ([\w-]+) \{[^{}]*hook forward .*policy drop;`)
	namesBridge     = regexp.MustCompile(`podman|10\.88\.`)
)

// forwardChain serializes the changes of the chain FORWARD, which belongs to the host and not to an Engine.
var forwardChain sync.Mutex

// AllowEgress exempts the outgoing connections of containers from a firewall that drops forwarded packets by default.
func AllowEgress(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, firewallTimeout)
	defer cancel()
	forwardChain.Lock()
	defer forwardChain.Unlock()
	for _, args := range egressInsertions(listRules(ctx, "iptables", "-w -S FORWARD")) {
		if out, err := exec.CommandContext(ctx, "iptables", strings.Fields(args)...).CombinedOutput(); err != nil {
			return fmt.Errorf("the firewall drops the packets of containers; run `iptables %s`, which failed for the node: %w: %.*s",
				args, err, maxError, out)
		}
	}
	return nil
}

// egressInsertions returns the arguments of iptables that add the missing egressRules to a listing of the chain.
// They go just before the firewall's default, so that the administrator's own rules take precedence.
func egressInsertions(listing string) (commands []string) {
	lines := strings.Split(strings.TrimSpace(listing), "\n") // the policy, and the rules from number 1
	position := slices.IndexFunc(lines, forwardDefault.MatchString)
	if position < 0 && lines[0] == "-P FORWARD DROP" {
		position = len(lines)
	}
	if position < 0 || slices.ContainsFunc(lines[:position], podmanForward.MatchString) {
		return nil
	}
	for _, rule := range egressRules {
		if !slices.Contains(lines[:position], "-A FORWARD "+rule) {
			commands = append(commands, fmt.Sprintf("-w -I FORWARD %d %s", position, rule))
		}
	}
	return commands
}

// forwardProblems calls AllowEgress, and returns the reasons that a firewall still cuts containers off.
func forwardProblems(ctx context.Context) (problems []string) {
	if err := AllowEgress(ctx); err != nil {
		problems = append(problems, err.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, firewallTimeout)
	defer cancel()
	return append(problems, droppingChains(listRules(ctx, "nft", "--terse list ruleset"))...)
}

// droppingChains describes the administrator's own chains that drop forwarded packets, unless their table
// provides for containers.
func droppingChains(ruleset string) (problems []string) {
	for _, table := range nftTable.FindAllStringSubmatch(ruleset, -1) {
		for _, match := range nftDropsForward.FindAllStringSubmatch(table[0], -1) {
			chain := table[1] + " " + match[1]
			if chain == "ip filter FORWARD" || namesBridge.MatchString(table[0]) { // the former is that of iptables
				continue
			}
			problems = append(problems, fmt.Sprintf("the firewall drops forwarded packets and has no rule for containers; run "+
				"`nft 'insert rule %[1]s iifname %[2]s accept; insert rule %[1]s oifname %[2]s ct state established,related accept'`, "+
				"and add both rules to its config file", chain, nftBridges))
		}
	}
	return problems
}
