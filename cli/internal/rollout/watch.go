package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// DefaultWatch is the default of --watch. A misconfigured command often exits just after it starts, so
// commands that start children watch them briefly.
const DefaultWatch = time.Second

// AddWatchFlag adds the --watch flag, whose value is for Watch.
func AddWatchFlag(cmd *cobra.Command, d *time.Duration) {
	cmd.Flags().DurationVar(d, "watch", DefaultWatch, "fail if a child exits within this time (0 disables the check)")
}

// Watch returns an error if one of the listed children (any child, if only is empty) exits within
// d. A failed status request does not count as a failure.
func Watch(ctx context.Context, sess *session.Session, sup string, only []supervisor.ChildID, d time.Duration) error {
	cl, err := sess.Client()
	if err != nil || d <= 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, d+DefaultWatch)
	defer cancel()
	next := time.NewTicker(session.PollInterval)
	defer next.Stop()
	for end := time.Now().Add(d); ; {
		died, err := ended(ctx, cl, sup, only)
		if died != nil || err != nil || !time.Now().Before(end) {
			return died
		}
		select {
		case <-ctx.Done():
			return nil
		case <-next.C:
		}
	}
}

// ended returns the children's failures as died, and a failed request as err.
func ended(ctx context.Context, cl *api.Client, sup string, only []supervisor.ChildID) (died, err error) {
	now, err := cl.Supervisor(ctx, supervisor.Name(sup))
	if err != nil {
		return nil, err
	}
	stopped := now.Status == supervisor.StatusStopped && now.Reason == supervisor.ReasonMaxRestartsExceeded
	query := url.Values{}
	if stopped {
		query.Set("status", string(supervisor.StatusEnded))
	}
	var page struct{ Children []supervisor.ChildInfo } // one page keeps each poll cheap
	err = cl.HTTP().Get(ctx, &page, query, "v1", "supervisors", sup, "children")
	if !stopped {
		return errors.Join(failures(sup, page.Children, only)...), err
	}
	return errors.Join(append(failures(sup, page.Children, nil), fmt.Errorf("%s stopped: its children exited more than %d times within %s; see supnode events, or set "+
		"restart_intensity.exceeded to wait to keep retrying", sup, now.Intensity.MaxRestarts, now.Intensity.Within))...), nil
}

// failures returns the unexpected exits of the listed children, or of all if only is empty.
func failures(sup string, children []supervisor.ChildInfo, only []supervisor.ChildID) (all []error) {
	for _, child := range children {
		exit := child.LastExit
		if exit == nil || child.Schedule != nil || exit.BeforeChange || len(only) > 0 && !slices.Contains(only, child.ID) {
			continue
		}
		clean := exit.Reason == supervisor.ExitNormal && child.Restart == supervisor.Permanent
		if exit.Reason != supervisor.ExitError && !clean {
			continue
		}
		why := cmp.Or(eventline.Printable(exit.Detail), "exit status 0; a permanent command must stay in the foreground")
		all = append(all, fmt.Errorf("%s/%s exited shortly after starting: %s; see supnode logs %s %s", sup, child.ID, why, sup, child.ID))
	}
	return all
}
