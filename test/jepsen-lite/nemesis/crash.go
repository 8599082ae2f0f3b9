package nemesis

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

const (
	// MostCrashes is the most crashes that one fault causes.
	MostCrashes = 3
	// recoverySteps is about how long an idle machine needs from a crash to the first renewal.
	recoverySteps = 100 * time.Millisecond
)

// crashFaults kill a node but not its keeper, alone or in the middle of something else.
func crashFaults(leader, follower, anyone targetPicker) []Fault {
	once := func(_ context.Context, _ *Target, n *cluster.Node) error { return n.Crash(syscall.SIGKILL) }
	again := func(ctx context.Context, s *Target, n *cluster.Node) (err error) {
		for range MostCrashes {
			err = errors.Join(err, n.Crash(syscall.SIGKILL), cluster.Pause(ctx, s.upTo(recoverySteps)))
		}
		return err
	}
	// Between its execve and its first records, a new binary is replaced by the previous one.
	inRestart := func(ctx context.Context, s *Target, n *cluster.Node) error {
		return errors.Join(s.beginReexec(ctx, n.Name), cluster.Pause(ctx, s.upTo(reexecSteps)), n.Crash(syscall.SIGKILL))
	}
	return []Fault{
		crash(Fault{Name: "crash-node", About: "crash %s, whose keeper restarts it and keeps its commands", Calm: true}, follower, once),
		crash(Fault{Name: "crash-node", About: "crash %s, whose keeper restarts it"}, leader, once),
		crash(Fault{Name: "crash-node-recovering", About: "crash %s again while it recovers from a crash"}, anyone, again),
		crash(Fault{Name: "crash-node-reexec", About: "crash %s during a restart in place", Work: reexecTime}, anyone, inRestart),
		crashIsolated(follower), crashIsolated(leader),
	}
}

func crash(f Fault, w targetPicker, hit func(context.Context, *Target, *cluster.Node) error) Fault {
	f.Keeper = true
	return withoutNodeLoss(one(f, w, func(ctx context.Context, s *Target, name string) (func(context.Context) error, error) {
		return func(ctx context.Context) error { return s.Cluster.Ready(ctx) }, hit(ctx, s, s.Cluster.Node(name))
	}))
}

// crashIsolated crashes a node while its lease runs out, which must not give it more time.
func crashIsolated(w targetPicker) Fault {
	f := Fault{Name: "crash-node-isolated", About: "partition %s, and crash it before its lease ends", Keeper: true, Links: true, Takeover: true}
	return one(f, w, func(ctx context.Context, s *Target, name string) (func(context.Context) error, error) {
		if err := s.linked(name); err != nil {
			return nil, err
		}
		s.Cluster.Note(name, history.Cut, "isolate")
		s.Cluster.Net.Isolate(name)
		heal := func(context.Context) error {
			s.Cluster.Note(name, history.Joined, "isolate")
			return s.Cluster.Net.Join()
		}
		return heal, errors.Join(cluster.Pause(ctx, s.upTo(s.Cluster.Timing.TTL)), s.Cluster.Node(name).Crash(syscall.SIGKILL))
	})
}
