package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/supervisor"
)

const (
	workloadTimeout = 2 * time.Second // status must stay quick when the cluster is down
	maxUnhealthy    = 10              // nodes or slow starts that status names
)

// describeNodes names the nodes that accept no children, such as agents that are down.
// It leaves reporting an unreachable leader to describeWorkloads.
func (c *command) describeNodes(ctx context.Context, hasLeader bool) string {
	if !hasLeader {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, max(workloadTimeout, c.Timeout))
	defer cancel()
	nodes, _ := session.Fetch(ctx, c.Session, (*api.Client).Nodes)
	return absentNodes(nodes)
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
		strings.Join(absent[:min(len(absent), maxUnhealthy)], ", ") + describe.When(len(absent) > maxUnhealthy, ", …") +
		describe.When(left == len(nodes), "\nthe cluster is shut down; restart supnode on each node to run children again")
}

// describeWorkloads adds up the counts of all apps; the problems name them. It reads through the
// leader, because a node without quorum still lists children as running after they have stopped.
func (c *command) describeWorkloads(ctx context.Context, hasLeader bool) (text string, known bool) {
	if !hasLeader {
		return "unknown: without a leader, children stop when their node's lease expires (except with on_disconnect: keep)", false
	}
	ctx, cancel := context.WithTimeout(ctx, max(workloadTimeout, c.Timeout))
	defer cancel()
	sups, err := session.Fetch(ctx, c.Session, (*api.Client).Supervisors)
	if err != nil {
		return "unknown: " + err.Error(), false
	}
	var sum supervisor.Health
	var starts []supervisor.SlowStart
	var advice []string
	failed := 0
	for _, s := range sups {
		h := cmp.Or(s.Health, new(supervisor.Health))
		if _, nested := s.Name.Parent(); nested {
			continue
		}
		starts, advice = append(starts, s.SlowStarts...), append(advice, s.Advice...)
		sum.Ready += h.Ready
		sum.Desired += h.Desired
		sum.Crashing += h.Crashing
		sum.Unready += h.Unready
		sum.Pending += h.Pending
		sum.Disconnected += h.Disconnected
		sum.Stopped += h.Stopped
		if h.Status == supervisor.HealthFailed { // its children are in none of the counts
			failed++
		}
	}
	counts := append([]string{fmt.Sprintf("%d/%d children ready", sum.Ready, sum.Desired)}, describe.UnusualCounts(&sum)...)
	text = strings.Join(counts, ", ") + describe.When(failed > 0, "; "+textutil.Count(failed, "app has", "apps have")+" failed")
	return text + lastProbes(starts) + adviceLines(advice), true
}

// adviceLines returns further lines for a row.
func adviceLines(advice []string) (lines string) {
	for _, text := range advice[:min(len(advice), maxUnhealthy)] {
		lines += "\nadvice: " + text
	}
	return lines
}

// lastProbes returns further lines for a row. They add what only operators may read to the problems of slow starts.
func lastProbes(starts []supervisor.SlowStart) (lines string) {
	for _, start := range starts[:min(len(starts), maxUnhealthy)] {
		if start.LastProbe != "" {
			lines += fmt.Sprintf("\nlast probe of %s/%s: %s", start.Supervisor, start.Child, eventline.Printable(start.LastProbe))
		}
	}
	return lines
}

// describeJobs counts the scheduled jobs.
func (c *command) describeJobs(ctx context.Context, hasLeader bool) string {
	if !hasLeader {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, max(workloadTimeout, c.Timeout))
	defer cancel()
	var of supervisor.Name // the API can select one supervisor, but not a tree
	if c.app != "" {
		counts, err := session.Fetch(ctx, c.Session, session.With((*api.Client).CountChildren, c.app))
		if err == nil && counts.Supervisors == 0 {
			of = c.app
		}
	}
	all, _ := session.Fetch(ctx, c.Session, session.With((*api.Client).Schedules, of)) // describeWorkloads reports errors
	all = slices.DeleteFunc(all, func(s supervisor.ScheduleInfo) bool { return c.omits(s.Supervisor) })
	return describe.When(len(all) > 0, fmt.Sprint(len(all), " scheduled"))
}
