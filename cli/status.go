package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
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
		{"problems", c.describeProblems(ctx, s)},
		{"clocks", s.Clocks},
		{"recovery", s.Hold},
		{"workloads", c.describeWorkloads(ctx, s.Leader != "")},
		{"jobs", c.describeJobs(ctx, s.Leader != "")},
		{"ports", c.describePorts(ctx)},
		{"nodes", c.describeNodes(ctx, s.Leader != "")},
		{"node", fmt.Sprintf("%s (%s)", s.Node, s.Role)},
		{"leader", leader},
		{"log", log},
		{"servers", strings.Join(servers, between)},
		{"version", s.Version},
	}
	for _, text := range s.Apart {
		rows = append(rows, [2]string{"config file", text})
	}
	return pairs(c.Out, rows)
}

// maxProblems bounds the problems that status prints.
const maxProblems = 20

// describeProblems falls back to those in s if the node is too old or too busy to list them.
func (c *command) describeProblems(ctx context.Context, s node.Status) string {
	var list struct{ Problems []node.NodeProblem }
	if cluster, err := c.cluster(); err != nil || cluster.Get(ctx, &list, url.Values{"timeout": {"2s"}}, "v1", "problems") != nil {
		return strings.TrimSpace(strings.Join(append(s.Bundles, s.Secrets), "\n"))
	}
	var lines []string
	for _, p := range list.Problems[:min(len(list.Problems), maxProblems)] {
		lines = append(lines, p.Severity+": "+when(p.Node != "", string(p.Node)+": ")+strings.ReplaceAll(p.Detail, "\n", " "))
	}
	if more := len(list.Problems) - maxProblems; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more; see GET /v1/problems", more))
	}
	return strings.Join(lines, "\n")
}
