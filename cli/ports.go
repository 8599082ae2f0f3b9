package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/supnode/supnode/supervisor"
)

// describePorts returns a line for each route and published port.
func (c *command) describePorts(ctx context.Context) string {
	var list struct {
		Ports  []supervisor.PortInfo
		Routes []supervisor.RouteInfo
	}
	cluster, err := c.cluster()
	if err != nil || cluster.Get(ctx, &list, nil, "v1", "ports") != nil {
		return "" // an older node has no such route
	}
	lines := describeRoutes(list.Routes)
	for _, p := range list.Ports {
		lines = append(lines, fmt.Sprintf("%s to %s/%s, %d ready", p.Listen, p.Supervisor, p.Child, p.Ready))
	}
	return strings.Join(lines, "\n")
}

func describePublish(ports supervisor.Publish) string {
	var lines []string
	for _, p := range ports {
		line := string(p.Listen) + when(p.Port != 0, fmt.Sprintf(" to port %d", p.Port))
		for i, node := range p.Nodes {
			line += when(i == 0, " on") + " " + string(node)
		}
		lines = append(lines, line+when(p.ProxyProtocol, ", with the PROXY protocol"))
	}
	return strings.Join(lines, "\n")
}
