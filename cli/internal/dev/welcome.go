package dev

import (
	"context"
	"fmt"
	"text/tabwriter"

	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	sup "github.com/supnode/supnode/supervisor"
)

// welcome prints the running nodes, deploys the user's workload, if any, and suggests commands.
func (c *cluster) welcome(ctx context.Context, cl *api.Client, urls []string) error {
	var running []sup.Info
	if c.Application && c.Deploy == nil {
		running = awaitSupervisors(ctx, cl)
	}
	nodes, err := cl.Nodes(ctx)
	if err != nil {
		return fmt.Errorf("list the nodes: %w", err)
	}
	info := map[string]sup.NodeInfo{}
	for _, n := range nodes {
		info[string(n.Name)] = n
	}
	retention := "kept at exit"
	if c.fresh {
		retention = "removed at exit"
	}
	what := fmt.Sprintf("Started %d nodes as separate processes", len(c.members))
	if len(c.members) == 1 {
		what = "Started one node"
	}
	fmt.Fprintf(c.Out, "Dashboard: %s\n\n", c.members[0].url())
	fmt.Fprintf(c.Out, "%s; config files, data and logs are in %s (%s).\n\n", what, c.Dir, retention)
	c.explainToken()
	t := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "  NODE\tPID\tROLE\tCHILDREN\tADMIN\n")
	leader, follower := c.members[0].name, ""
	for _, m := range c.members {
		n := info[m.name]
		fmt.Fprintf(t, "  %s\t%d\t%s\t%d\t%s\n", m.name, c.processes[m.name].pid(), n.Role, n.ChildCount, m.url())
		if n.Role == "leader" {
			leader = m.name
		} else {
			follower = m.name
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if c.Deploy != nil {
		fmt.Fprintln(c.Out)
		if err := c.Deploy(ctx, urls, c.token, c.addrFlag()); err != nil {
			return err
		}
		if !c.runsDemo() {
			fmt.Fprintf(c.Out,
				"\nKill a node to see its commands move; it is restarted after %s. Ctrl-C stops everything.\n\n",
				restartAfter)
			return nil
		}
	} else if c.Application {
		if c.describeApplication(info[leader].Behaviors, running); !c.runsDemo() {
			return nil
		}
	}
	if !runsCommands {
		fmt.Fprintf(c.Out, "\nThe demo is skipped because commands require Linux; Go behaviors still work.\nNodes that exit "+
			"are restarted after %s. Ctrl-C stops everything.\n\n", restartAfter)
		return nil
	}
	fmt.Fprintf(c.Out, "\nSupervisor %q runs %d commands, placed round-robin.\n", demoName, demoChildren)
	if c.chaos != nil {
		fmt.Fprintf(c.Out, "Every few seconds a node is killed, paused or partitioned. The dashboard reconnects "+
			"automatically.\nEach command holds a lock, so a duplicate would be reported here. Ctrl-C stops "+
			"everything.\n\n")
		return nil
	}
	fmt.Fprintf(c.Out, "Try these in another terminal:\n\n")
	if follower != "" {
		fmt.Fprintf(c.Out, "  kill -9 %-8d   kill %s: its commands move to the other nodes\n", c.processes[follower].pid(), follower)
		fmt.Fprintf(c.Out, "  kill -9 %-8d   kill the leader, %s: a new one is elected and the commands move\n",
			c.processes[leader].pid(), leader)
	}
	addr := c.addrFlag()
	fmt.Fprintf(c.Out, "  %s ps %s%s\n", c.Command, demoName, addr)
	curl := "curl -s"
	if c.token != "" {
		curl += ` -H "Authorization: Bearer $SUPNODE_TOKEN"`
	}
	fmt.Fprintf(c.Out, "  %s %s/v1/supervisors/%s\n", curl, c.members[0].url(), demoName)
	fmt.Fprintf(c.Out, "\nNodes that exit are restarted after %s. Ctrl-C stops everything.\n\n", restartAfter)
	return nil
}

// addrFlag returns the flag that suggested commands need to reach the cluster.
func (c *cluster) addrFlag() string {
	if url := c.members[0].url(); url != httpclient.DefaultAddr || c.AlwaysShowAddr {
		return " --addr " + url
	}
	return ""
}
