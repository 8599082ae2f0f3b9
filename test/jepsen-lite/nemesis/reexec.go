package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// reexecFaults restart nodes in place, alone or with another fault at a random step.
func reexecFaults(leader, follower targetPicker) []Fault {
	killed := func(_ *Target, n *cluster.Node) (func() error, error) { return nil, n.Kill() }
	paused := func(_ *Target, n *cluster.Node) (func() error, error) { return n.Resume, n.Pause() }
	isolated := func(s *Target, n *cluster.Node) (func() error, error) {
		s.Cluster.Note(n.Name, history.Cut, "isolate")
		s.Cluster.Net.Isolate(n.Name)
		return func() error {
			s.Cluster.Note(n.Name, history.Joined, "isolate")
			return s.Cluster.Net.Join()
		}, nil
	}
	return []Fault{
		{Name: "reexec-all", About: "restart every node in place", Calm: true, Work: reexecTime, Hit: reexecAll},
		interruptReexec(Fault{Name: "reexec-kill", About: "kill %s during a restart in place"}, leader, killed),
		interruptReexec(Fault{Name: "reexec-pause", About: "pause %s during a restart in place"}, follower, paused),
		interruptReexec(Fault{Name: "reexec-isolate", About: "partition %s during a restart in place", Links: true}, leader, isolated),
	}
}

const (
	// reexecTime is a generous time for the restart of one node.
	reexecTime = 5 * time.Second
	// reexecSteps is about how long an idle machine needs from the announcement to the end of a restart.
	reexecSteps = 100 * time.Millisecond
)

func reexecAll(ctx context.Context, s *Target) (Injection, error) {
	for _, name := range s.Cluster.Names() {
		if err := s.beginReexec(ctx, name); err != nil {
			return Injection{}, err
		}
		if err := s.awaitReexec(ctx, name); err != nil {
			return Injection{}, err
		}
	}
	return Injection{Heal: func(context.Context) error { return nil }}, nil
}

// interruptReexec holds a fault for longer than an ordinary lease. Whether the node has kept its
// commands depends on the step, so the repair kills it to give the round one expected result.
func interruptReexec(f Fault, w targetPicker, hit func(*Target, *cluster.Node) (undo func() error, err error)) Fault {
	f.Work = reexecTime
	return withoutNodeLoss(one(f, w, func(ctx context.Context, s *Target, name string) (func(context.Context) error, error) {
		if err := errors.Join(s.beginReexec(ctx, name), cluster.Pause(ctx, s.upTo(reexecSteps))); err != nil {
			return nil, err
		}
		n, ttl := s.Cluster.Node(name), s.Cluster.Timing.TTL
		undo, err := hit(s, n)
		return func(ctx context.Context) error {
			err := cluster.Pause(ctx, 2*ttl)
			if undo != nil {
				err = errors.Join(err, undo(), cluster.Pause(ctx, s.upTo(ttl)))
			}
			if killed := n.Kill(); !errors.Is(killed, cluster.ErrNotRunning) {
				err = errors.Join(err, killed)
			}
			return errors.Join(err, n.Start())
		}, err
	}))
}

// beginReexec returns once a node has announced its restart. A node refuses while it has no lease,
// as on a busy machine.
func (s *Target) beginReexec(ctx context.Context, name string) error {
	s.Cluster.Note(name, "restart in place", "")
	client := s.Cluster.Client()
	defer client.Close()
	return cluster.Until(ctx, name+" to begin its restart", func(ctx context.Context) error {
		_, err := client.Do(ctx, "POST", "/v1/nodes/"+name+"/restart", nil, nil, nil, "")
		return err
	})
}

// awaitReexec waits until a node has restarted in place, and repeats a restart that failed.
func (s *Target) awaitReexec(ctx context.Context, name string) error {
	client := s.Cluster.Client()
	defer client.Close()
	return cluster.Until(ctx, name+" to restart in place", func(ctx context.Context) error {
		var m struct {
			Restart struct{ Status, Reason string }
		}
		if _, err := client.Do(ctx, "GET", "/v1/nodes/"+name, nil, nil, &m, ""); err != nil || m.Restart.Status == "done" {
			return err
		}
		err := fmt.Errorf("the restart's status is %q %s", m.Restart.Status, m.Restart.Reason)
		if m.Restart.Status == "" || m.Restart.Status == "failed" {
			err = errors.Join(err, s.beginReexec(ctx, name))
		}
		return err
	})
}
