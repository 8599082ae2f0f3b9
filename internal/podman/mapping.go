package podman

import (
	"context"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// firewallTimeout bounds the removal of a stale mapping.
const firewallTimeout = 10 * time.Second

// The rules with which CNI and netavark map a TCP port of all addresses.
var (
	iptablesMapping = regexp.MustCompile(`^-A ((?:CNI|NETAVARK)-DN-\w+ -p tcp -m tcp --dport (\d+) -j DNAT --to-destination \S+)$`)
	nftablesMapping = regexp.MustCompile(`^tcp dport (\d+) dnat ip6? to \S+ # (handle \d+)$`)
)

// RemoveStaleMapping removes the rules that lead from a port of the host to a dead container. Podman
// records a container's network only after it has added the rules, so it cannot remove those of an
// interrupted start, and they would take precedence over new ones.
func (e *Engine) RemoveStaleMapping(ctx context.Context, port int) {
	ctx, cancel := context.WithTimeout(ctx, firewallTimeout)
	defer cancel()
	list := func(args ...string) string {
		out, _ := exec.CommandContext(ctx, args[0], args[1:]...).Output() // a host may lack the program or the table
		return string(out)
	}
	for _, args := range removals(strconv.Itoa(port), list("iptables", "-w", "-t", "nat", "-S"), list("nft", "-a", "list", "table", "inet", "netavark")) {
		if !unbound(port) { // conmon holds the ports of a live container
			return
		}
		if out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); err != nil {
			e.config.Log.Warn("cannot remove the port mapping of a dead container", "port", port, "error", err, "output", string(out))
		} else {
			e.config.Log.Info("removed the port mapping of a dead container", "port", port)
		}
	}
}

// removals returns the commands that delete the mappings of a port from two listings of rules.
func removals(port, iptables, nftables string) (commands [][]string) {
	for line := range strings.SplitSeq(iptables, "\n") {
		if m := iptablesMapping.FindStringSubmatch(line); m != nil && m[2] == port {
			commands = append(commands, strings.Fields("iptables -w -t nat -D "+m[1]))
		}
	}
	var chain string
	for line := range strings.SplitSeq(nftables, "\n") {
		if words := strings.Fields(line); len(words) > 1 && words[0] == "chain" {
			chain = words[1]
		} else if m := nftablesMapping.FindStringSubmatch(strings.TrimSpace(line)); m != nil && m[1] == port {
			commands = append(commands, strings.Fields("nft delete rule inet netavark "+chain+" "+m[2]))
		}
	}
	return commands
}

// unbound reports whether no socket has a TCP port. Package net would set SO_REUSEADDR, and miss a
// socket that does not listen.
func unbound(port int) bool {
	syscall.ForkLock.RLock() // no child may inherit the socket
	defer syscall.ForkLock.RUnlock()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	return unix.Bind(fd, &unix.SockaddrInet4{Port: port}) == nil
}
