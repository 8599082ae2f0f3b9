package cli

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/node"
)

func (c *command) status() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Short: "Show the health of the cluster and its workloads", Args: takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.show(cmd.Context(), httpclient.Request{Method: http.MethodGet, Path: []string{"v1", "status"}}, func(ans httpclient.Answer) error {
				return c.printStatus(cmd.Context(), ans)
			})
		},
	}
	c.addClientFlags(cmd)
	return cmd
}

func (c *command) printStatus(ctx context.Context, ans httpclient.Answer) error {
	var s node.Status
	if err := ans.Into(&s); err != nil {
		return err
	}
	leader, log := "none", fmt.Sprintf("committed %d, applied %d", s.CommitIndex, s.AppliedIndex)
	switch {
	case s.Leader == "":
	case s.Role == "agent": // it has no log
		leader, log = string(s.Leader), ""
	default:
		leader = fmt.Sprintf("%s, term %d", s.Leader, s.Term)
	}
	var servers []string
	for _, v := range s.Servers {
		servers = append(servers, fmt.Sprintf("%s at %s", v.Name, v.Addr))
	}
	between := ", "
	if len(s.Peers) > 0 { // agents do not monitor the servers
		servers, between = nil, "\n"
		for _, v := range s.Peers {
			line := fmt.Sprintf("%s at %s: %s", v.Name, v.Addr, upOrNot(v))
			if !v.Since.IsZero() { // the node knows nothing from before its own start
				line += " since at least " + clock(v.Since)
			}
			if v.Why != "" {
				line += ", " + v.Why
			}
			servers = append(servers, line)
		}
	}
	rows := [][2]string{
		{"node", fmt.Sprintf("%s (%s)", s.Node, s.Role)},
		{"leader", leader},
		{"log", log},
		{"servers", strings.Join(servers, between)},
		{"nodes", c.describeNodes(ctx, s.Leader != "")},
		{"version", s.Version},
		{"clocks", s.Clocks},
		{"bundles", strings.Join(s.Bundles, "\n")},
		{"secrets", s.Secrets},
		{"recovery", s.Hold},
		{"workloads", c.describeWorkloads(ctx, s.Leader != "")},
		{"jobs", c.describeJobs(ctx, s.Leader != "")},
		{"ports", c.describePorts(ctx)},
	}
	for _, text := range s.Apart {
		rows = append(rows, [2]string{"config file", text})
	}
	return pairs(c.Out, rows)
}
