package childcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) waitReady() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "wait SUP", Short: "Wait until a supervisor's rollout is over and its children are ready", Args: session.Takes("SUP"),
		Long: "Wait until no rollout is running and all children in the supervisor's tree are ready, except\n" +
			"those that were stopped or have finished. The exit status is 1 if the last rollout failed or\n" +
			"was cancelled, if one has left mixed versions, if the supervisor or all its children are\n" +
			"stopped, or after --timeout.\n\n" +
			"With SUP/ID, only that replica set or child must be ready.",
		Example: "  supnode wait shop --timeout 5m",
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout < 0 {
				return session.Usagef("--timeout %s: must not be negative", timeout)
			}
			if err := session.CheckPath(args[0]); err != nil {
				return err
			}
			ctx, cancel := session.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			if top, _, nested := strings.Cut(args[0], "/"); nested { // its rollout may not have reached the subtree yet
				if _, err := session.PollUntil(ctx, c.Session, 0,
					session.With((*api.Client).Supervisor, supervisor.Name(top)), rollout.Unfinished); err != nil {
					return err
				}
			}
			name := supervisor.Name(args[0])
			r, err := session.PollUntil(ctx, c.Session, 0, session.With((*api.Client).Supervisor, name), rollout.NotReady)
			if k, nested := name.Parent(); nested && session.FailedWith(err, supervisor.CodeSupervisorNotFound) {
				return c.waitForSet(ctx, k)
			}
			if err != nil {
				return err
			}
			h := r.Value.Health
			caveat := describe.When(h.Crashing+h.Stopped > 0, "; health: "+describe.Health(h))
			return c.PrintAnswer(r.Pages[0], c.LinePrinter("%s is ready%s", name, caveat))
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "how long to wait (default: no limit)")
	c.AddClientFlags(cmd)
	return cmd
}

// waitForSet waits for a replica set or a child. It also waits for the supervisor's rollout, which
// may not have reached the set yet.
func (c *command) waitForSet(ctx context.Context, k supervisor.Key) error {
	var members []supervisor.ChildInfo
	var raw []json.RawMessage
	_, err := session.PollUntil(ctx, c.Session, 0, session.With((*api.Client).Supervisor, k.Supervisor),
		func(s supervisor.Info) (string, error) {
			s.Health = &supervisor.Health{} // other children do not matter
			waiting, err := rollout.NotReady(s)
			if waiting != "" && s.Status == supervisor.StatusRunning || err != nil {
				return waiting, err
			}
			switch members, raw, err = lookup.Members(ctx, c.Session, k); {
			case err != nil && httpclient.Passing(err):
				return err.Error(), nil // the next poll handles the outage
			case err != nil:
				return "", err
			case len(members) == 0 && s.Status == supervisor.StatusStarting: // large manifests are added in parts
				return fmt.Sprintf("%s is starting", s.Name), nil
			case len(members) == 0 && !lookup.HasEmptySet(s, k.Child):
				return "", fmt.Errorf("there is no supervisor, replica set or child %q", k)
			}
			return rollout.MembersNotReady(k, members)
		})
	if err != nil {
		return err
	}
	if c.JSON() {
		return c.PrintJSONList("children", raw)
	}
	_, err = fmt.Fprintf(c.Out, "%s is ready\n", k)
	return err
}
