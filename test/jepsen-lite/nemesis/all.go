package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// All lists every fault.
func All() []Fault {
	the := targetPicker{"leader", "the leader", leader}
	other := targetPicker{"follower", "a follower", follower}
	some := targetPicker{"any", "a random node", anyone}
	const (
		isolated = "partition %s in both directions"
		muted    = "block all traffic from %s"
		deafened = "block all traffic to %s"
	)
	return append([]Fault{
		kill(other), kill(the), killSuccessor(), killAll(), restart(some),
		killGuardian(some), killBoth(other), killBoth(the), pauseWithoutGuardian(other),
		pause(other), pause(the), pauseBoth(other), pauseBoth(the), freeze(other), freeze(the),
		term(other), term(the), drain(other), drain(the),
		partition("isolate", isolated, other, (*isolation).both), partition("isolate", isolated, the, (*isolation).both),
		partition("mute", muted, other, (*isolation).mute), partition("mute", muted, the, (*isolation).mute),
		partition("deafen", deafened, other, (*isolation).deafen), partition("deafen", deafened, the, (*isolation).deafen),
		isolateAndKill(),
		replace(), grow(), shrink(), upgrade(), recovery(),
	}, slices.Concat(networkFaults(), diskFaults(the, other), reexecFaults(the, other), crashFaults(the, other, some))...)
}

// Named returns the fault with the given name.
func Named(name string) Fault {
	all := All()
	i := slices.IndexFunc(all, func(f Fault) bool { return f.Name == name })
	if i < 0 {
		panic(fmt.Sprintf("unknown fault %q, there are %v", name, all))
	}
	return all[i]
}

// one returns a fault that affects one node.
func one(f Fault, w targetPicker, hit func(context.Context, *Target, string) (heal func(context.Context) error, err error)) Fault {
	if f.About = fmt.Sprintf(f.About, w.words); w.name != "" {
		f.Name += "-" + w.name
	}
	f.Hit = func(ctx context.Context, s *Target) (Injection, error) {
		victim, err := w.choose(ctx, s)
		if err != nil {
			return Injection{}, err
		}
		heal, err := hit(ctx, s, victim)
		return Injection{Victims: []string{victim}, Failed: []string{victim}, Heal: heal}, err
	}
	return f
}

// kill sends SIGKILL to supnode, which also ends its guardian and commands.
func kill(w targetPicker) Fault {
	return one(Fault{Name: "kill", About: "kill %s and restart it after failover", Takeover: true}, w, func(_ context.Context, s *Target, n string) (func(context.Context) error, error) {
		return start(s, n), s.Cluster.Node(n).Kill()
	})
}

// restart kills supnode and restarts it before its lease expires.
func restart(w targetPicker) Fault {
	return one(Fault{Name: "restart", About: "kill %s and restart it before its lease expires"}, w, func(ctx context.Context, s *Target, n string) (func(context.Context) error, error) {
		return func(ctx context.Context) error {
			return errors.Join(cluster.Pause(ctx, s.upTo(s.Cluster.Timing.TTL/4)), s.Cluster.Node(n).Start())
		}, s.Cluster.Node(n).Kill()
	})
}

// killSuccessor kills the leader and then the next one, which loses the quorum.
func killSuccessor() Fault {
	return Fault{Name: "kill-leader-and-successor", About: "kill the leader, then its successor", Hit: func(ctx context.Context, s *Target) (Injection, error) {
		first, err := s.Cluster.Leader(ctx)
		if err != nil {
			return Injection{}, err
		}
		if err := s.Cluster.Node(first).Kill(); err != nil {
			return Injection{}, err
		}
		w := Injection{Victims: []string{first}, Failed: []string{first}, Heal: start(s, first)}
		second, err := s.Cluster.Leader(ctx, first)
		if err != nil {
			return w, err
		}
		if err := s.Cluster.Node(second).Kill(); err != nil {
			return w, err
		}
		w.Victims = append(w.Victims, second)
		w.Failed = append(w.Failed, second)
		up := start(s, first, second)
		w.Heal = func(ctx context.Context) error {
			return errors.Join(cluster.Pause(ctx, s.upTo(s.Cluster.Timing.TTL)), up(ctx))
		}
		return w, nil
	}}
}

// killAll kills every supnode in quick succession.
func killAll() Fault {
	return Fault{Name: "kill-all", About: "kill every node", Hit: func(ctx context.Context, s *Target) (Injection, error) {
		names := s.Cluster.Names()
		s.Rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		up := start(s, names...)
		w := Injection{Victims: names, Failed: names, Heal: func(ctx context.Context) error {
			return errors.Join(cluster.Pause(ctx, s.upTo(s.Cluster.Timing.TTL/2)), up(ctx))
		}}
		for _, n := range names {
			if err := s.Cluster.Node(n).Kill(); err != nil {
				return w, err
			}
		}
		return w, nil
	}}
}

// killGuardian kills only the guardian. The node stays up; its commands die and are restarted.
func killGuardian(w targetPicker) Fault {
	f := one(Fault{Name: "kill-guardian", About: "kill the guardian of %s"}, w, func(_ context.Context, s *Target, n string) (func(context.Context) error, error) {
		return func(context.Context) error { return nil }, s.Cluster.Node(n).KillGuardian()
	})
	return withoutNodeLoss(f)
}

// killBoth kills supnode and its guardian in quick succession. Their direct children die with them.
func killBoth(w targetPicker) Fault {
	return one(Fault{Name: "kill-both", About: "kill %s and its guardian", Takeover: true, Unfenced: true}, w, func(_ context.Context, s *Target, n string) (func(context.Context) error, error) {
		return start(s, n), s.Cluster.Node(n).KillBoth(s.Rand.IntN(2) == 0)
	})
}

// pauseWithoutGuardian pauses supnode and kills its guardian, so that neither can fence.
func pauseWithoutGuardian(w targetPicker) Fault {
	return one(Fault{Name: "pause-without-guardian", About: "pause %s, and kill its guardian", Pause: true, Takeover: true, Unfenced: true}, w, func(ctx context.Context, s *Target, n string) (func(context.Context) error, error) {
		if err := s.holdWrites(ctx, n); err != nil {
			return nil, err
		}
		node := s.Cluster.Node(n)
		if err := node.Pause(); err != nil {
			return nil, err
		}
		return func(context.Context) error {
			s.releaseWrites()
			return node.Resume()
		}, node.KillGuardian()
	})
}

// term shuts a node down gracefully.
func term(w targetPicker) Fault {
	f := one(Fault{Name: "term", About: "shut down %s gracefully", Takeover: true}, w, func(ctx context.Context, s *Target, n string) (func(context.Context) error, error) {
		return start(s, n), s.Cluster.Node(n).Leave(ctx)
	})
	return withoutNodeLoss(f)
}

// drain drains a node and later undrains it. Its process keeps running.
func drain(w targetPicker) Fault {
	f := one(Fault{Name: "drain", About: "drain %s, then undrain it", Takeover: true}, w, func(ctx context.Context, s *Target, n string) (func(context.Context) error, error) {
		ask := func(ctx context.Context, verb string) error {
			s.Cluster.Note(n, verb, "")
			client := s.Cluster.Client()
			defer client.Close()
			_, err := client.Do(ctx, "POST", "/v1/nodes/"+n+"/"+verb, nil, nil, nil, "")
			return err
		}
		return func(ctx context.Context) error { return ask(ctx, "undrain") }, ask(ctx, "drain")
	})
	return withoutNodeLoss(f)
}

// withoutNodeLoss marks f as a fault that need not be reported as a node failure.
func withoutNodeLoss(f Fault) Fault {
	hit := f.Hit
	f.Hit = func(ctx context.Context, s *Target) (Injection, error) {
		w, err := hit(ctx, s)
		w.Failed = nil
		return w, err
	}
	return f
}

// pause pauses supnode beyond its lease. The guardian fences the commands, and their in-flight
// writes arrive late.
func pause(w targetPicker) Fault {
	return one(Fault{Name: "pause", About: "pause %s past its lease and delay its children's writes", Pause: true, Takeover: true}, w, func(ctx context.Context, s *Target, n string) (func(context.Context) error, error) {
		if err := s.holdWrites(ctx, n); err != nil {
			return nil, err
		}
		return func(context.Context) error {
			s.releaseWrites()
			return s.Cluster.Node(n).Resume()
		}, s.Cluster.Node(n).Pause()
	})
}

// pauseBoth pauses supnode and its guardian. The commands keep running and make stale writes.
func pauseBoth(w targetPicker) Fault {
	return one(Fault{Name: "pause-both", About: "pause %s and its guardian while its commands keep running", Pause: true, Takeover: true}, w, func(_ context.Context, s *Target, n string) (func(context.Context) error, error) {
		node := s.Cluster.Node(n)
		resume, err := node.PauseGuardian()
		if err != nil {
			return nil, err
		}
		heal := []func() error{resume, node.Resume}
		if s.Rand.IntN(2) == 0 {
			slices.Reverse(heal)
		}
		return func(context.Context) error { return errors.Join(heal[0](), heal[1]()) }, node.Pause()
	})
}

// freeze pauses all of a node's processes, including commands, like a suspended host.
func freeze(w targetPicker) Fault {
	return one(Fault{Name: "freeze", About: "pause all processes on %s", Pause: true, Takeover: true}, w, func(ctx context.Context, s *Target, n string) (func(context.Context) error, error) {
		node := s.Cluster.Node(n)
		if err := s.holdWrites(ctx, n); err != nil {
			return nil, err
		}
		// Pause the guardian first, or it would fence the commands.
		resume, err := node.PauseGuardian()
		if err != nil {
			return nil, err
		}
		if err := node.Pause(); err != nil {
			return nil, err
		}
		thaw, err := node.Freeze()
		return func(context.Context) error {
			s.releaseWrites()
			return errors.Join(resume(), node.Resume(), thaw())
		}, err
	})
}

// linked checks that the node's links are in use, because cutting idle links tests nothing.
func (s *Target) linked(node string) error {
	made := 0
	for _, other := range s.Cluster.Others(node) {
		made += s.Cluster.Net.Made(node, other) + s.Cluster.Net.Made(other, node)
	}
	if made == 0 {
		return fmt.Errorf("%s has no connections through the link proxies", node)
	}
	return nil
}

// isolation is how a node is cut off.
type isolation struct {
	*cluster.Cluster
	node string
}

func (i *isolation) both()   { i.Net.Isolate(i.node) }
func (i *isolation) mute()   { i.Net.Mute(i.node) }
func (i *isolation) deafen() { i.Net.Deafen(i.node) }

// partition buffers a node's traffic in one or both directions, and delivers it on healing.
func partition(name, about string, w targetPicker, cut func(*isolation)) Fault {
	return one(Fault{Name: name, About: about, Links: true, Takeover: true}, w, func(_ context.Context, s *Target, n string) (func(context.Context) error, error) {
		if err := s.linked(n); err != nil {
			return nil, err
		}
		s.Cluster.Note(n, history.Cut, name)
		cut(&isolation{s.Cluster, n})
		return func(ctx context.Context) error {
			if err := cluster.Pause(ctx, s.upTo(time.Second/2)); err != nil {
				return err
			}
			s.Cluster.Note(n, history.Joined, name)
			return s.Cluster.Net.Join()
		}, nil
	})
}

// isolateAndKill: a follower is cut off past its lease, and meanwhile the leader is killed. No quorum is left.
func isolateAndKill() Fault {
	return Fault{Name: "isolate-follower-kill-leader", About: "partition a follower past its lease and kill the leader", Links: true, Hit: func(ctx context.Context, s *Target) (Injection, error) {
		first, err := s.Cluster.Leader(ctx)
		if err != nil {
			return Injection{}, err
		}
		other := s.pick(s.Cluster.Others(first))
		w := Injection{Victims: []string{other, first}, Failed: []string{other, first}}
		if err := s.linked(other); err != nil {
			return w, err
		}
		s.Cluster.Note(other, history.Cut, "isolate")
		s.Cluster.Net.Isolate(other)
		up := start(s, first)
		w.Heal = func(ctx context.Context) error {
			err := cluster.Pause(ctx, s.Cluster.Timing.Stopped()+s.upTo(s.Cluster.Timing.TTL/2))
			s.Cluster.Note(other, history.Joined, "isolate")
			return errors.Join(err, s.Cluster.Net.Join(), cluster.Pause(ctx, s.upTo(s.Cluster.Timing.TTL/4)), up(ctx))
		}
		return w, errors.Join(cluster.Pause(ctx, s.upTo(s.Cluster.Timing.TTL)), s.Cluster.Node(first).Kill())
	}}
}
