package node

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/node/agent/guardian"
	"github.com/supnode/supnode/node/internal/exec"
	"github.com/supnode/supnode/node/internal/traffic/ports"
	"github.com/supnode/supnode/node/internal/traffic/proxy"
	sup "github.com/supnode/supnode/supervisor"
)

// PublishConfig configures the published ports of a node.
type PublishConfig struct {
	// Allow lists the IP addresses and CIDR prefixes, besides 127.0.0.1, on which ports may listen.
	Allow []string
}

// prefixes parses Allow.
func (c PublishConfig) prefixes() ([]netip.Prefix, []*FieldError) {
	return parsePrefixes("publish.allow", c.Allow)
}

func parsePrefixes(field string, texts []string) (list []netip.Prefix, wrong []*FieldError) {
	for i, text := range texts {
		if ip, err := netip.ParseAddr(text); err == nil {
			list = append(list, netip.PrefixFrom(ip, ip.BitLen()))
		} else if prefix, err := netip.ParsePrefix(text); err == nil {
			list = append(list, prefix)
		} else {
			wrong = append(wrong, &FieldError{fmt.Sprintf("%s[%d]", field, i),
				fmt.Sprintf("%q is not an IP address or a prefix, such as 0.0.0.0 or 10.0.0.0/8", text)})
		}
	}
	return list, wrong
}

// openPorts creates the services for published ports and routes, which continue from a handover if there is one.
func (n *Node) openPorts(h *inplace.Handover) error {
	// Only a node that can restart in place owns its process, and may start its binary again as the proxy.
	n.proxy = proxy.NewManager(n.cfg.Name, n.process == nil || !inplace.Supported, n.log.Named("proxy"))
	n.proxy.AppendLog = func(of sup.Name, lines []byte) error { return guardian.AppendLog(n.logs, exec.AccessLogKey(of), lines) }
	allowed, _ := n.cfg.Publish.prefixes() // validated
	routes, _ := n.cfg.Routes.parse()
	if h != nil {
		if err := n.proxy.Restore(h); err != nil {
			return err
		}
	}
	n.ports = ports.New(n.host, adapter{n})
	n.publisher = n.ports.Publish(allowed, n.proxy)
	n.routes = n.publisher.Route(routes, n.secrets.Keys)
	if h == nil {
		return nil
	}
	if err := n.publisher.Restore(h); err != nil {
		return err
	}
	return n.routes.Restore(h)
}

// Ports returns the published ports as this node knows them, and asks the live nodes whether they
// listen. It works without a leader.
func (n *Node) Ports(ctx context.Context) []sup.PortInfo { return n.publisher.Ports(ctx) }
