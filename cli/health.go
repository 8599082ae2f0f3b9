package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

const (
	workloadTimeout = 2 * time.Second // status must stay quick when the cluster is down
	maxUnhealthy    = 10              // supervisors or nodes that status names
)

// readyCount formats ready/desired. h is nil if the leader runs an older version.
func readyCount(h *supervisor.Health) string {
	if h == nil || h.Desired == 0 && h.Status != supervisor.HealthHealthy {
		return ""
	}
	return fmt.Sprintf("%d/%d", h.Ready, h.Desired)
}

// describeHealth formats a health status with its causes, such as "degraded (1 crashing)".
func describeHealth(h *supervisor.Health) string {
	if h == nil {
		return ""
	}
	var causes []string
	add := func(n int, label string) {
		if n > 0 {
			causes = append(causes, fmt.Sprintf("%d %s", n, label))
		}
	}
	add(h.Crashing, "crashing")
	add(h.Unready, "unready")
	add(h.Pending, "pending")
	add(h.Disconnected, "disconnected")
	add(h.Stopped, "stopped")
	return string(h.Status) + when(len(causes) > 0, " ("+strings.Join(causes, ", ")+")")
}

// describeNodes names the nodes that accept no children, such as agents that are down, and warns
// about reserved memory. It leaves reporting an unreachable leader to describeWorkloads.
func (c *command) describeNodes(ctx context.Context, hasLeader bool) string {
	if !hasLeader {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, max(workloadTimeout, c.timeout))
	defer cancel()
	nodes, _ := fetch(ctx, c, (*api.Client).Nodes)
	return strings.TrimSpace(absentNodes(nodes) + "\n" + strings.Join(memoryWarnings(nodes), "\n"))
}

func absentNodes(nodes []supervisor.NodeInfo) string {
	var absent []string
	up, left := 0, 0
	for _, n := range nodes {
		if n.Status == "up" || n.Status == "draining" {
			up++
		}
		if status := nodeStatus(n); status != "up" {
			absent = append(absent, fmt.Sprintf("%s %s", n.Name, status))
		}
		if n.Status == "left" {
			left++
		}
	}
	if len(absent) == 0 {
		return ""
	}
	return fmt.Sprintf("%d/%d up; ", up, len(nodes)) +
		strings.Join(absent[:min(len(absent), maxUnhealthy)], ", ") + when(len(absent) > maxUnhealthy, ", …") +
		when(left == len(nodes), "\nthe cluster is shut down; restart supnode on each node to run children again")
}

// describeWorkloads summarizes all supervisors and names the unhealthy ones. It reads through the
// leader, because a node without quorum still lists children as running after they have stopped.
func (c *command) describeWorkloads(ctx context.Context, hasLeader bool) string {
	if !hasLeader {
		return "unknown: without a leader, children stop when their node's lease expires (except with on_disconnect: keep)"
	}
	ctx, cancel := context.WithTimeout(ctx, max(workloadTimeout, c.timeout))
	defer cancel()
	sups, err := fetch(ctx, c, (*api.Client).Supervisors)
	if err != nil {
		return "unknown: " + err.Error()
	}
	var ready, desired, stopped int
	var unhealthy []string
	for _, s := range sups {
		h := s.Health
		if h == nil {
			return "unknown: the cluster runs an older version; see supnode ps"
		}
		if _, nested := s.Name.Parent(); nested {
			continue
		}
		ready, desired, stopped = ready+h.Ready, desired+h.Desired, stopped+h.Stopped
		trouble := rolloutTrouble(s)
		if h.Status != supervisor.HealthHealthy && h.Status != supervisor.HealthStopped || trouble != "" {
			unhealthy = append(unhealthy, fmt.Sprintf("\n%s: %s", s.Name, describeHealth(h))+
				when(h.Desired > 0, ", "+readyCount(h)+" ready")+when(trouble != "", "; "+trouble))
		}
	}
	if more := len(unhealthy) - maxUnhealthy; more > 0 {
		unhealthy = append(unhealthy[:maxUnhealthy], fmt.Sprintf("\nand %d more; see supnode sup list", more))
	}
	return fmt.Sprintf("%d/%d children ready", ready, desired) +
		when(stopped > 0, fmt.Sprintf(", %d stopped", stopped)) + strings.Join(unhealthy, "")
}
