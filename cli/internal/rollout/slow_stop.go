package rollout

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// slowStop is the time after which a stop is explained. A stop with the default timeout has ended by then.
const slowStop = 6 * time.Second

// clockTolerance is how far the clocks of the CLI and the leader may drift apart during a lease.
const clockTolerance = 100 * time.Millisecond

// A stopWatch explains the slow stops that hold up a request, once for each child or replica set.
type stopWatch struct {
	wait      supervisor.Wait
	since     time.Time // when wait was first seen, or its child last read
	leaseEnd  time.Time // the latest end of the lease of the child's node, as first read for this wait
	explained map[supervisor.Key]bool
}

// explain takes what the request now waits for. It returns "" unless that is a slow stop.
func (s *stopWatch) explain(ctx context.Context, sess *session.Session, w supervisor.Wait) string {
	if w != s.wait {
		s.wait, s.since, s.leaseEnd = w, time.Now(), time.Time{}
	}
	k, isChild := w.Child.Parent()
	if !isChild || time.Since(s.since) < slowStop {
		return ""
	}
	child, err := session.Fetch(ctx, sess, session.With((*api.Client).Child, k))
	k.Child = cmp.Or(child.ReplicaOf, k.Child)
	if err != nil || child.Status != supervisor.StatusStopping || child.Behavior != supervisor.ExecBehavior || s.explained[k] {
		s.since = time.Now()
		return ""
	}
	if !s.hasRenewed(ctx, sess, child.Node) {
		s.since = time.Now().Add(time.Second - slowStop) // ask again in a second
		return ""
	}
	s.explained[k] = true
	return describeSlowStop(child)
}

// hasRenewed reports whether a node has renewed its lease since the first call for this wait. Until then, the node
// may be frozen or cut off, and the program may not even have received its stop signal.
func (s *stopWatch) hasRenewed(ctx context.Context, sess *session.Session, name supervisor.NodeName) bool {
	asked := time.Now()
	node, err := session.Fetch(ctx, sess, session.With((*api.Client).Node, name))
	if err != nil || node.LeaseExpiresIn == nil || *node.LeaseExpiresIn <= 0 {
		return false
	}
	left := node.LeaseExpiresIn.Std()
	if s.leaseEnd.IsZero() {
		s.leaseEnd = time.Now().Add(left + clockTolerance)
	}
	return asked.Add(left).After(s.leaseEnd)
}

// describeSlowStop says what the stop of a command waits for. Only its owner can tell a slow flush from a
// process that will never exit.
func describeSlowStop(child supervisor.ChildInfo) string {
	args, _ := supervisor.ParseExecArgs(child.Args) // the cluster has accepted them
	awaited, launcherRemedy := "its main process", ""
	if args.Image == "" && args.StopSignalTo != supervisor.StopMain {
		awaited = "all its processes"
		launcherRemedy = " Behind a launcher such as `npm start`, you can also set stop_signal_to: main, " +
			"which kills the program when the launcher exits."
	}
	return fmt.Sprintf("%s/%s is still stopping, and serves nothing new meanwhile. The stop waits for %s%s to exit, "+
		"with a shutdown_timeout of %s. If the program has finished its work by now, make it exit after the stop signal.%s",
		child.Supervisor, child.ID, describe.When(child.Route != nil, "its open requests to end and for "), awaited,
		child.ShutdownTimeout, launcherRemedy)
}
