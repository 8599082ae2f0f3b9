package provision

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	defaultPort = 7101
	adminOffset = 1000 // from the node port to the port of the HTTP API
)

// Host is a machine and the node on it.
type Host struct {
	Name    sup.NodeName
	Address string   // the IP address or DNS name that other nodes dial
	Port    int      // the node port
	Aliases []string // further addresses in its certificate; clients use the last
}

// ParseHost parses NAME=HOST[:PORT][,HOST…].
func ParseHost(arg string) (Host, error) {
	name, list, ok := strings.Cut(arg, "=")
	h := Host{Name: sup.NodeName(name), Port: defaultPort}
	switch {
	case !ok || list == "":
		return h, fmt.Errorf("%q is not NAME=ADDRESS; write each host like n1=10.0.0.1", arg)
	case !h.Name.Valid():
		return h, fmt.Errorf("%s", h.Name.Wrong())
	case name == rpc.CAName || name == rpc.CAName+"-key":
		return h, fmt.Errorf("the node name %q is reserved for the CA", name)
	case strings.Contains(list, "://"):
		return h, fmt.Errorf("%s: write the address without a scheme, like %s=10.0.0.1", arg, name)
	case strings.Contains(list, "@"):
		return h, fmt.Errorf("%s: write the address without a user, like %s=10.0.0.1, and pass the user with --ssh-user", arg, name)
	case strings.Contains(list, "="):
		return h, fmt.Errorf("%s: separate hosts with spaces", arg)
	}
	addrs := strings.Split(list, ",")
	if host, port, err := net.SplitHostPort(addrs[0]); err == nil {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n < 1 || n > 65535-adminOffset {
			return h, fmt.Errorf("%s: the port must be from 1 to %d; the HTTP API uses that port + %d", arg, 65535-adminOffset, adminOffset)
		}
		addrs[0], h.Port = host, int(n)
	}
	for i, addr := range addrs {
		canonical, err := parseAddress(addr)
		if err != nil {
			return h, fmt.Errorf("%s: %w", arg, err)
		}
		addrs[i] = canonical
	}
	h.Address, h.Aliases = addrs[0], addrs[1:]
	return h, nil
}

var dnsName = regexp.MustCompile(`^([a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9])?\.)*[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9])?$`)

// parseAddress returns the canonical form of an IP address or DNS name.
func parseAddress(addr string) (string, error) {
	const maxName = 253
	ip, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(addr, "["), "]"))
	name := strings.ToLower(strings.TrimSuffix(addr, "."))
	switch ip = ip.Unmap(); {
	case err == nil && (ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != ""):
		return "", fmt.Errorf("other hosts cannot connect to %s; use the host's own address", addr)
	case err == nil:
		return ip.String(), nil
	case len(name) > maxName || !dnsName.MatchString(name) || strings.Trim(name, "0123456789.") == "":
		return "", fmt.Errorf("%q is neither an IP address nor a host name", addr)
	}
	return name, nil
}

// NodeAddr returns the HOST:PORT that other nodes dial.
func (h Host) NodeAddr() string { return hostPort(h.Address, h.Port) }

// AdminPort returns the port of the HTTP API.
func (h Host) AdminPort() int { return h.Port + adminOffset }

// Public returns the address at which the user's machine reaches the host.
func (h Host) Public() string {
	if n := len(h.Aliases); n > 0 {
		return h.Aliases[n-1]
	}
	return h.Address
}

// URL returns the address of the HTTP API.
func (h Host) URL() string { return "https://" + hostPort(h.Public(), h.AdminPort()) }

func (h Host) loopback() bool { return textutil.IsLoopback(h.Address) }

func (h Host) listenAddress() string {
	switch {
	case h.loopback():
		return h.Address
	case strings.Contains(h.Address, ":"):
		return "::"
	}
	return "0.0.0.0"
}

func (h Host) addresses() []string { return append([]string{h.Address}, h.Aliases...) }

// certified returns the addresses for the node's certificate. 127.0.0.1 is for SSH tunnels and local health checks.
func (h Host) certified() []string {
	return slices.Compact(slices.Sorted(slices.Values(append(h.addresses(), "127.0.0.1"))))
}

// WithPublic returns the host with another result of Public.
func (h Host) WithPublic(addr string) (Host, error) {
	canonical, err := parseAddress(addr)
	addrs := h.addresses()
	addrs[len(addrs)-1] = canonical
	h.Address, h.Aliases = addrs[0], addrs[1:]
	return h, err
}

// hostAt returns the host of a node with the given HOST:PORT. Its address is empty if that is invalid.
func hostAt(name sup.NodeName, nodeAddr string) Host {
	address, port, _ := net.SplitHostPort(nodeAddr)
	address, _ = parseAddress(address)
	n, _ := strconv.Atoi(port)
	return Host{Name: name, Address: address, Port: n}
}

func hostsOf(servers []server) (hosts []Host) {
	for _, s := range servers {
		hosts = append(hosts, hostAt(s.Name, s.Addr))
	}
	return hosts
}

// listable returns how many of n servers fit into cluster.servers, which has one, three or five entries.
func listable(n int) int { return max(0, min(5, n-1+n%2)) }

// founders returns the servers of a new cluster.
func founders(hosts []Host) (servers []server) {
	for _, h := range hosts[:listable(len(hosts))] {
		servers = append(servers, server{h.Name, h.NodeAddr()})
	}
	return servers
}

// CheckHosts returns an error unless hosts can be in one cluster with each other, and with the known hosts of other names.
func CheckHosts(hosts, known []Host) error {
	if len(hosts) > MaxHosts {
		return fmt.Errorf("%d hosts exceed the limit of %d per run", len(hosts), MaxHosts)
	}
	listed := map[sup.NodeName]bool{}
	for _, h := range hosts {
		if listed[h.Name] {
			return fmt.Errorf("%s is listed twice", h.Name)
		}
		listed[h.Name] = true
	}
	others := slices.DeleteFunc(slices.Clone(known), func(o Host) bool { return listed[o.Name] || o.Address == "" })
	for _, h := range hosts {
		for _, o := range others {
			if err := conflict(o, h); err != nil {
				return err
			}
		}
		others = append(others, h)
	}
	return nil
}

// conflict returns the reason that two different nodes cannot be in one cluster, or nil.
func conflict(a, b Host) error {
	same := func(addr string) string { return strings.Replace(addr, "localhost", "127.0.0.1", 1) }
	switch {
	case a.loopback() != b.loopback():
		return fmt.Errorf("%s (%s) and %s (%s) cannot reach each other: use loopback addresses for all nodes or for none",
			a.Name, a.Address, b.Name, b.Address)
	case a.Address == b.Address && !a.loopback():
		return fmt.Errorf("%s and %s have the same address %s; a host runs one node", a.Name, b.Name, a.Address)
	case same(a.Address) == same(b.Address) && (a.Port == b.Port || a.Port == b.AdminPort() || a.AdminPort() == b.Port):
		return fmt.Errorf("%s and %s would use the same port on %s; give each its own, like %s=%s",
			a.Name, b.Name, a.Address, b.Name, hostPort(b.Address, b.Port+1))
	}
	// Peers identify a node by the DNS names in its certificate.
	for _, pair := range [][2]Host{{a, b}, {b, a}} {
		if h, other := pair[0], string(pair[1].Name); h.Address == other || slices.Contains(h.Aliases, other) {
			return fmt.Errorf("an address of %s is the name of the node %s, which it could then impersonate; rename that node",
				h.Name, other)
		}
	}
	return nil
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
