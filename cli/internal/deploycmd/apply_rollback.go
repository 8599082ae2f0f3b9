package deploycmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
)

// rollbackFlags are the flags with which apply undoes a failed deploy.
type rollbackFlags struct {
	enabled bool
	after   time.Duration
}

func (r *rollbackFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.enabled, "rollback", false,
		"return to the previous revision if the deploy fails, or if its children or routes fail within 30s (or --watch)")
	cmd.Flags().DurationVar(&r.after, "rollback-after", rollout.DefaultOverdueLimit,
		"with --rollback, how long the overdue start of a child with a route may take")
}

// fallback returns what the flags ask for, or nil. watch is the value of --watch.
func (r *rollbackFlags) fallback(cmd *cobra.Command, watch time.Duration) (*rollout.Fallback, error) {
	switch {
	case !r.enabled && cmd.Flags().Changed("rollback-after"):
		return nil, session.Usagef("--rollback-after requires --rollback")
	case r.after <= 0:
		return nil, session.Usagef("--rollback-after %s: must be positive", r.after)
	case !r.enabled:
		return nil, nil
	}
	f := &rollout.Fallback{Watch: watch, TrafficWatch: rollout.DefaultTrafficWatch, OverdueLimit: r.after}
	if cmd.Flags().Changed("watch") {
		f.TrafficWatch = watch
	}
	return f, nil
}

// prepareFallback returns the fallback for the deploy of a file, or nil if it has none.
func (f *applied) prepareFallback(ctx context.Context, sess *session.Session, d *rollout.Deploy) (*rollout.Fallback, error) {
	if f.fallback == nil {
		return nil, nil
	}
	return f.fallback.Prepare(ctx, sess, d, new(f.spec()))
}
