package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/cli/eventline"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// maxOutage is how long polling tolerates an unreachable or leaderless cluster.
const maxOutage = time.Minute

// pollUntil reads a resource until check returns an error or no longer names anything to wait for,
// and returns the last response. A timeout of 0 means no limit.
func pollUntil[T any](
	ctx context.Context, c *command, timeout time.Duration, op operation[T], check func(T) (waiting string, err error),
) (result[T], error) {
	ctx, cancel := withTimeout(ctx, timeout)
	defer cancel()
	var reached time.Time
	for shown := "no response"; ; poll.Sleep(ctx, watchEvery) {
		r, err := send(ctx, c, op)
		switch {
		case ctx.Err() != nil:
			return r, fmt.Errorf("%w: %s", context.Cause(ctx), shown)
		case err != nil && httpclient.Passing(err) && time.Since(reached) < maxOutage:
			continue
		case err != nil || r.decodeErr != nil:
			return r, cmp.Or(err, r.decodeErr)
		}
		waiting, err := check(r.value)
		if waiting == "" || err != nil {
			return r, err
		}
		if waiting != shown && !c.isJSON() {
			fmt.Fprintln(c.Err, eventline.Printable(waiting))
		}
		reached, shown = time.Now(), waiting
	}
}

// withTimeout limits ctx unless timeout is 0.
func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %s", timeout))
}

func (c *command) waitReady() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "wait SUP", Short: "Wait until a supervisor's rollout is over and its children are ready", Args: takes("SUP"),
		Long: "Wait until no rollout is running and all children in the supervisor's tree are ready, except\n" +
			"those that were stopped or have finished. The exit status is 1 if the last rollout failed or\n" +
			"was cancelled, if one has left mixed versions, if the supervisor or all its children are\n" +
			"stopped, or after --timeout.\n\n" +
			"With SUP/ID, only that replica set or child must be ready.",
		Example: "  supnode wait shop --timeout 5m",
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout < 0 {
				return usagef("--timeout %s: must not be negative", timeout)
			}
			if err := checkPath(args[0]); err != nil {
				return err
			}
			ctx, cancel := withTimeout(cmd.Context(), timeout)
			defer cancel()
			if top, _, nested := strings.Cut(args[0], "/"); nested { // its rollout may not have reached the subtree yet
				if _, err := pollUntil(ctx, c, 0, with((*api.Client).Supervisor, supervisor.Name(top)), rolloutUnfinished); err != nil {
					return err
				}
			}
			name := supervisor.Name(args[0])
			r, err := pollUntil(ctx, c, 0, with((*api.Client).Supervisor, name), notReady)
			if k, nested := name.Parent(); nested && failedWith(err, supervisor.CodeSupervisorNotFound) {
				return c.waitForSet(ctx, k)
			}
			if err != nil {
				return err
			}
			h := r.value.Health
			caveat := when(h.Crashing+h.Stopped > 0, "; health: "+describeHealth(h))
			return c.printAnswer(r.pages[0], c.printsLine("%s is ready%s", name, caveat))
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "how long to wait (default: no limit)")
	c.addClientFlags(cmd)
	return cmd
}

// waitForSet waits for a replica set or a child. It also waits for the supervisor's rollout, which
// may not have reached the set yet.
func (c *command) waitForSet(ctx context.Context, k supervisor.Key) error {
	var members []supervisor.ChildInfo
	var raw []json.RawMessage
	_, err := pollUntil(ctx, c, 0, with((*api.Client).Supervisor, k.Supervisor), func(s supervisor.Info) (string, error) {
		s.Health = &supervisor.Health{} // other children do not matter
		waiting, err := notReady(s)
		if waiting != "" && s.Status == supervisor.StatusRunning || err != nil {
			return waiting, err
		}
		switch members, raw, err = c.members(ctx, k); {
		case err != nil && httpclient.Passing(err):
			return err.Error(), nil // the next poll handles the outage
		case err != nil:
			return "", err
		case len(members) == 0 && s.Status == supervisor.StatusStarting: // large manifests are added in parts
			return fmt.Sprintf("%s is starting", s.Name), nil
		case len(members) == 0 && !hasEmptySet(s, k.Child):
			return "", fmt.Errorf("there is no supervisor, replica set or child %q", k)
		}
		return membersNotReady(k, members)
	})
	if err != nil {
		return err
	}
	if c.isJSON() {
		return c.printJSONList("children", raw)
	}
	_, err = fmt.Fprintf(c.Out, "%s is ready\n", k)
	return err
}

// membersNotReady counts ready and desired children by the rules of supervisor.Health.
func membersNotReady(k supervisor.Key, members []supervisor.ChildInfo) (string, error) {
	var ready, unready, stopped int
	for _, ch := range members {
		failed := ch.LastExit != nil && ch.LastExit.Reason == supervisor.ExitError && !ch.LastExit.BeforeChange
		switch {
		case ch.Status == supervisor.StatusStopped:
			stopped++
		case ch.Schedule != nil, ch.Status == supervisor.StatusPassive, ch.Status == supervisor.StatusExited && !failed:
		case ch.PerNode && (ch.Status == supervisor.StatusPending || ch.Status == supervisor.StatusDisconnected): // its node is down
		case ch.Status == supervisor.StatusRunning && ch.Unready == "":
			ready++
		default:
			unready++
		}
	}
	if stopped > 0 && ready+unready == 0 {
		return "", fmt.Errorf("%s is stopped", k)
	}
	return when(unready > 0, fmt.Sprintf("%s: %d of %d ready", k, ready, ready+unready)), nil
}

func notReady(s supervisor.Info) (string, error) {
	switch r := s.Rollout; {
	case s.Status == supervisor.StatusStopped || s.Status == supervisor.StatusStopping:
		return "", fmt.Errorf("%s is %s", s.Name, state(s))
	case s.Health == nil:
		return "", fmt.Errorf("cannot wait for %s: the leader runs an older version that does not report readiness", s.Name)
	case r != nil && r.Status != supervisor.RolloutSucceeded, s.MixedVersions:
		return rolloutUnfinished(s)
	case s.Health.Status == supervisor.HealthStopped:
		return "", fmt.Errorf("all children of %s are stopped", s.Name)
	case s.Status != supervisor.StatusRunning || s.Health.Ready < s.Health.Desired:
		return fmt.Sprintf("%s: %d of %d ready", s.Name, s.Health.Ready, s.Health.Desired), nil
	}
	return "", nil
}

func rolloutUnfinished(s supervisor.Info) (string, error) {
	switch r := s.Rollout; {
	case s.Status == supervisor.StatusStopped:
	case r != nil && r.Status == supervisor.RolloutRunning:
		return fmt.Sprintf("%s: %s", s.Name, describeRollout(r)), nil
	case r != nil && r.Status != supervisor.RolloutSucceeded:
		return "", fmt.Errorf("%s: %s", s.Name, describeRollout(r))
	case s.MixedVersions:
		return "", fmt.Errorf("%s has mixed versions: %s", s.Name, mixedRemedy)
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
		return c.drainAndWait(cmd.Context(), supervisor.NodeName(args[0]))
	}
}

func (c *command) drainAndWait(ctx context.Context, node supervisor.NodeName) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	moving, err := cl.FindChildren(ctx, api.ChildFilter{Node: node})
	if err == nil {
		err = cl.StartDrain(ctx, node)
	}
	if err != nil {
		return err
	}
	r, err := pollUntil(ctx, c, c.timeout, with((*api.Client).Node, node), func(n supervisor.NodeInfo) (string, error) {
		if waiting, err := notEmpty(n); waiting != "" || err != nil {
			return waiting, err
		}
		for ; len(moving) > 0; moving = moving[1:] {
			k := supervisor.Key{Supervisor: moving[0].Supervisor, Child: moving[0].ID}
			switch ch, err := cl.Child(ctx, k); {
			case moving[0].PerNode:
			case ch.Schedule != nil: // its run has ended, and the next one may have to wait for this node
			case err != nil && httpclient.Passing(err), ch.Status == supervisor.StatusStarting, ch.Status == supervisor.StatusRestarting:
				return fmt.Sprintf("%s: waiting for %s to start", node, k), nil
			case ch.Status == supervisor.StatusPending || ch.Status == supervisor.StatusBackoff:
				return "", fmt.Errorf("%s is empty, but %s is not running elsewhere (status: %s)", node, k, ch.Status)
			}
		}
		return "", nil
	})
	if err != nil {
		return err
	}
	return c.printAnswer(r.pages[0], c.printsLine("%s is drained", node))
}

// maxStaying is the number of unmovable children that the API lists for a node.
const maxStaying = 100

func notEmpty(n supervisor.NodeInfo) (string, error) {
	n.ChildCount -= n.PerNodeCount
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
