package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/register"
)

// Target is the cluster under test.
type Target struct {
	Cluster  *cluster.Cluster
	Register *register.Server // nil if no child uses a register
	Rand     *rand.Rand
	Program  string                 // the binary to upgrade to
	Lost     func(history.Recovery) // called before a recovered cluster starts
}

// Injection describes an injected fault.
type Injection struct {
	Victims []string                    // in the order they were hit
	Failed  []string                    // nodes that the cluster must report as failed, once each
	Worked  time.Duration               // time until the last victim left, which does not count as failover time
	Heal    func(context.Context) error // repairs the fault; called once
}

// Fault is one kind of failure.
type Fault struct {
	Name     string
	About    string        // a one-line description
	Links    bool          // it works on the links: the cluster must be proxied
	Disks    bool          // it stalls disks: the cluster must have its own, and Links is set too
	Pause    bool          // it causes stale writes, which the register must refuse
	Takeover bool          // a quorum is left: what ran on the victims runs elsewhere before the repair
	Unfenced bool          // neither supnode nor its guardian is left to kill, so only the main processes of commands die
	Calm     bool          // harmless: every child must keep running
	Keeper   bool          // the nodes must have keepers, so the commands of a victim may survive it
	Released bool          // the cluster must start from the last release
	Servers  int           // how many servers it begins with; 0 = any number
	Work     time.Duration // approximate extra duration
	Held     time.Duration // how long nothing may start after the repair
	Hit      func(context.Context, *Target) (Injection, error)
}

func (f Fault) String() string { return f.Name }

// Family is the first word of the fault's name, which excludes the target.
func (f Fault) Family() string {
	family, _, _ := strings.Cut(f.Name, "-")
	return family
}

// targetPicker chooses one node.
type targetPicker struct {
	name   string // used in the fault's name; empty for a random node
	words  string
	choose func(context.Context, *Target) (string, error)
}

func leader(ctx context.Context, s *Target) (string, error) { return s.Cluster.Leader(ctx) }

func follower(ctx context.Context, s *Target) (string, error) {
	l, err := s.Cluster.Leader(ctx)
	if err != nil {
		return "", err
	}
	return s.pick(s.Cluster.Others(l)), nil
}

func anyone(_ context.Context, s *Target) (string, error) { return s.pick(s.Cluster.Names()), nil }

func (s *Target) pick(names []string) string { return names[s.Rand.IntN(len(names))] }

// upTo is a random time below d.
func (s *Target) upTo(d time.Duration) time.Duration { return time.Duration(s.Rand.Int64N(int64(d))) }

// start starts nodes again and waits until they are ready.
func start(s *Target, names ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, n := range names {
			if err := s.Cluster.Node(n).Start(); err != nil {
				return err
			}
		}
		return nil
	}
}

// holdWrites delays the writes of a node's commands, and waits until each has one in flight.
func (s *Target) holdWrites(ctx context.Context, node string) error {
	if s.Register == nil {
		return nil
	}
	s.Register.Hold(node)
	bounded, cancel := context.WithTimeout(ctx, s.Cluster.Timing.TTL)
	defer cancel()
	idle := false
	err := cluster.Until(bounded, "the writes of "+node+" to be in flight", func(context.Context) error {
		commands, err := s.Cluster.Node(node).Commands()
		if err != nil {
			return err
		}
		held := s.Register.Waiting()
		if idle = held == 0 && len(commands) == 0; held == 0 || held < len(commands) {
			return fmt.Errorf("%d of %d are in flight", held, len(commands))
		}
		return nil
	})
	if idle {
		s.releaseWrites()
		return ErrIdle
	}
	return err
}

// ErrIdle means that the fault was not injected because the target had no running children.
var ErrIdle = errors.New("no child is running on the target node")

func (s *Target) releaseWrites() {
	if s.Register != nil {
		s.Register.Release()
	}
}
