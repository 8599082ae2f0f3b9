package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/cli/client"
	"github.com/supnode/supnode/cli/eventline"
	"github.com/supnode/supnode/supervisor"
)

// maxOutage is how long polling tolerates an unreachable or leaderless cluster.
const maxOutage = time.Minute

// pollUntil reads a resource until check returns an error or no longer names anything to wait for,
// and returns the last response. A timeout of 0 means no limit.
func pollUntil[T any](ctx context.Context, c *command, timeout time.Duration, path []string, check func(T) (waiting string, err error)) (client.Answer, error) {
	cl, err := c.cluster()
	if err != nil {
		return client.Answer{}, err
	}
	defer cl.Close()
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %s", timeout))
		defer cancel()
	}
	var reached time.Time
	for shown := "no response"; ; wait(ctx, watchEvery) {
		ans, err := cl.Do(ctx, client.Request{Method: http.MethodGet, Path: path})
		switch {
		case ctx.Err() != nil:
			return ans, fmt.Errorf("%w: %s", context.Cause(ctx), shown)
		case err != nil && client.Passing(err) && time.Since(reached) < maxOutage:
			continue
		case err != nil:
			return ans, err
		}
		var v T
		if err := ans.Into(&v); err != nil {
			return ans, err
		}
		waiting, err := check(v)
		if waiting == "" || err != nil {
			return ans, err
		}
		if waiting != shown && c.output == "table" {
			fmt.Fprintln(c.Err, eventline.Printable(waiting))
		}
		reached, shown = time.Now(), waiting
	}
}

func (c *command) waitReady() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "wait SUP", Short: "Wait until a supervisor's rollout is over and its children are ready", Args: takes("SUP"),
		Long: "Wait until no rollout is running and all children in the supervisor's tree are ready, except\n" +
			"those that were stopped or have finished. The exit status is 1 if the last rollout failed or\n" +
			"was cancelled, if the supervisor or all its children are stopped, or after --timeout.",
		Example: "  supnode wait shop --timeout 5m",
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout < 0 {
				return usagef("--timeout %s: must not be negative", timeout)
			}
			ans, err := pollUntil(cmd.Context(), c, timeout, []string{"v1", "supervisors", args[0]}, notReady)
			if err != nil {
				return err
			}
			var s supervisor.Info
			if err := ans.Into(&s); err != nil {
				return err
			}
			caveat := when(s.Health.Crashing+s.Health.Stopped > 0, "; health: "+describeHealth(s.Health))
			return c.printAnswer(ans, c.printsLine("%s is ready%s", args[0], caveat))
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "how long to wait (default: no limit)")
	c.addClientFlags(cmd)
	return cmd
}

func notReady(s supervisor.Info) (string, error) {
	switch r := s.Rollout; {
	case s.Status == supervisor.StatusStopped || s.Status == supervisor.StatusStopping:
		return "", fmt.Errorf("%s is %s", s.Name, state(s))
	case s.Health == nil:
		return "", fmt.Errorf("cannot wait for %s: the leader runs an older version that does not report readiness", s.Name)
	case r != nil && r.Status == supervisor.RolloutRunning:
		return fmt.Sprintf("%s: %s", s.Name, describeRollout(r)), nil
	case r != nil && r.Status != supervisor.RolloutSucceeded:
		return "", fmt.Errorf("%s: %s", s.Name, describeRollout(r))
	case s.Health.Status == supervisor.HealthStopped:
		return "", fmt.Errorf("all children of %s are stopped", s.Name)
	case s.Status != supervisor.StatusRunning || s.Health.Ready < s.Health.Desired:
		return fmt.Sprintf("%s: %d of %d ready", s.Name, s.Health.Ready, s.Health.Desired), nil
	}
	return "", nil
}

// waitsForDrain adds --wait to the drain command.
func (c *command) waitsForDrain(cmd *cobra.Command) {
	run := cmd.RunE
	waits := cmd.Flags().Bool("wait", false, "wait, at most --timeout if given, until the children run elsewhere; fail if some cannot move")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*waits {
			return run(cmd, args)
		}
		return c.drainAndWait(cmd.Context(), args[0])
	}
}

func (c *command) drainAndWait(ctx context.Context, node string) error {
	cl, err := c.cluster()
	if err != nil {
		return err
	}
	defer cl.Close()
	moving, err := c.fetchChildren(ctx, url.Values{"node": {node}}, "v1", "children")
	if err == nil {
		_, err = cl.Do(ctx, client.Request{Method: http.MethodPost, Path: []string{"v1", "nodes", node, "drain"}})
	}
	if err != nil {
		return err
	}
	ans, err := pollUntil(ctx, c, c.timeout, []string{"v1", "nodes", node}, func(n supervisor.NodeInfo) (string, error) {
		if waiting, err := notEmpty(n); waiting != "" || err != nil {
			return waiting, err
		}
		for ; len(moving) > 0; moving = moving[1:] {
			ch := supervisor.ChildInfo{Supervisor: moving[0].Supervisor, ID: moving[0].ID}
			switch err := cl.Get(ctx, &ch, nil, childPath(string(ch.Supervisor), string(ch.ID))...); {
			case err != nil && client.Passing(err), ch.Status == supervisor.StatusStarting, ch.Status == supervisor.StatusRestarting:
				return fmt.Sprintf("%s: waiting for %s/%s to start", node, ch.Supervisor, ch.ID), nil
			case ch.Status == supervisor.StatusPending || ch.Status == supervisor.StatusBackoff:
				return "", fmt.Errorf("%s is empty, but %s/%s is not running elsewhere (status: %s)", node, ch.Supervisor, ch.ID, ch.Status)
			}
		}
		return "", nil
	})
	if err != nil {
		return err
	}
	return c.printAnswer(ans, c.printsLine("%s is drained", node))
}

// maxStaying is the number of unmovable children that the API lists for a node.
const maxStaying = 100

func notEmpty(n supervisor.NodeInfo) (string, error) {
	switch {
	case !n.Drained:
		return "", fmt.Errorf("the drain of %s was undone", n.Name)
	case n.ChildCount == 0:
		return "", nil
	case len(n.Staying) < min(n.ChildCount, maxStaying):
		return fmt.Sprintf("%s: %d left to move", n.Name, n.ChildCount-len(n.Staying)), nil
	}
	var reasons strings.Builder
	for _, row := range staying(n) {
		reasons.WriteString("\n  " + eventline.Printable(row[1]))
	}
	return "", fmt.Errorf("%s still has children that cannot move:%s", n.Name, &reasons)
}
