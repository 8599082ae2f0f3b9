package rounds

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
)

// A Scenario combines a fault with its own workload, for invariants that the pool cannot exercise.
// Each runs on a new cluster.
type Scenario struct {
	Name, About string
	proxied     bool
	invariants  []string
	play        func(*Stage, context.Context, *history.Round) error
}

// Scenarios lists all scenarios.
func Scenarios() []Scenario {
	return []Scenario{
		{"crash-loop", "kill the leader while a child uses up its restart intensity", false, []string{"I5", "I8t"}, (*Stage).crashLoop},
		{"concurrent-clients", "partition the leader while six clients change the same children", true, []string{"I7", "I8t"}, (*Stage).concurrentClients},
		{"quorum-loss", "partition all nodes while on_disconnect: keep children run", true, []string{"keep"}, (*Stage).quorumLoss},
		{"rollout", "kill the leader during a rolling update", false, []string{"budget"}, (*Stage).rollout},
		{"schedule", "kill two leaders while a job runs every second", false, []string{"cron"}, (*Stage).schedule},
		{"volume", "kill nodes while a child counts on a volume that is being moved", false, nil, (*Stage).volume},
	}
}

// Run plays the scenario and checks its history. Evidence of a failure is saved in keep.
func (sc Scenario) Run(ctx context.Context, o Options, keep string) Result {
	o.Proxied = sc.proxied
	return withStage(ctx, o, func(s *Stage) Result {
		bounded, cancel := context.WithTimeout(ctx, 10*s.Timing.Recovery())
		defer cancel()
		s.mu.Lock()
		s.fault = sc.Name
		s.mu.Unlock()
		s.takeStalled()
		waited, began := processorWaits(), time.Now()
		r := history.Round{Fault: sc.Name, FastFailover: s.FastFailover, Seed: s.Seed}
		if err := errors.Join(sc.play(s, bounded, &r), s.Ready(bounded)); err != nil {
			r.Trouble = err.Error()
		} else {
			r.Converged = history.Now()
			r.RecoveryTime = r.Converged.Sub(r.Heal)
		}
		r.Stalled, r.Waited = s.takeStalled(), float64(processorWaits()-waited)/float64(time.Since(began))
		s.record(r)
		return s.Check(ctx, keep, append([]string{"I3a", "I8", "F"}, sc.invariants...)...)
	})
}

// failLeader injects a fault into the leader, and repairs it hold after a successor is elected.
func (s *Stage) failLeader(ctx context.Context, r *history.Round, fault string, hold time.Duration) error {
	if r.Inject == 0 {
		r.Inject = history.Now()
	}
	w, err := nemesis.Named(fault).Hit(ctx, s.scene())
	if err != nil {
		return err
	}
	r.Victims = append(r.Victims, w.Victims...)
	_, err = s.Cluster.Leader(ctx, w.Victims...)
	err = errors.Join(err, cluster.Pause(ctx, hold), w.Heal(ctx))
	r.Heal = history.Now()
	return errors.Join(err, s.Ready(ctx))
}

// awaitStarts waits until n processes have written a journal.
func (s *Stage) awaitStarts(ctx context.Context, n int) error {
	return cluster.Until(ctx, fmt.Sprintf("%d child starts", n), func(context.Context) error {
		lives, err := s.Journals.Lives()
		if started := len(lives); err == nil && started < n {
			err = fmt.Errorf("%d so far", started)
		}
		return err
	})
}

func (s *Stage) crashLoop(ctx context.Context, r *history.Round) error {
	trigger := filepath.Join(s.Dir, "crash")
	limit := history.Limit{Max: 3, Within: time.Hour}
	if err := s.StartSupervisor(ctx, "loop", &limit, s.Spec("crasher", "-crash-file", trigger)); err != nil {
		return err
	}
	crashUntil := func(what string, done func(cluster.Supervisor) bool) error {
		return cluster.Until(ctx, what, func(ctx context.Context) error {
			sup, err := s.Client.Supervisor(ctx, "loop")
			if err != nil || done(sup) {
				return err
			}
			return errors.Join(fmt.Errorf("supervisor is %+v", sup), os.WriteFile(trigger, nil, 0o644))
		})
	}
	if err := crashUntil("the first restart", func(sup cluster.Supervisor) bool { return sup.TotalRestarts > 0 }); err != nil {
		return err
	}
	if err := s.failLeader(ctx, r, "kill-leader", 0); err != nil {
		return err
	}
	return crashUntil("the supervisor to stop", func(sup cluster.Supervisor) bool { return sup.Status == "stopped" })
}

func (s *Stage) concurrentClients(ctx context.Context, r *history.Round) error {
	if err := s.StartSupervisor(ctx, Registers, &history.Limit{Max: 1000, Within: time.Minute}); err != nil {
		return err
	}
	stop := make(chan struct{})
	var clients sync.WaitGroup
	clients.Go(func() { s.CallRegisters(ctx, stop) })
	defer clients.Wait()
	defer close(stop)
	half := s.Timing.TTL / 2
	return errors.Join(cluster.Pause(ctx, half), s.failLeader(ctx, r, "isolate-leader", s.Timing.Wait()), cluster.Pause(ctx, half))
}

// quorumLoss outlasts every lease. It then keeps one node away until the others declare it down.
func (s *Stage) quorumLoss(ctx context.Context, r *history.Round) error {
	names := s.Cluster.Names()
	var keepers []map[string]any
	for i := range names {
		keepers = append(keepers, s.Spec(fmt.Sprintf("k%d", i+1)))
		keepers[i]["on_disconnect"] = "keep"
	}
	if err := errors.Join(s.StartSupervisor(ctx, history.Keepers, nil, keepers...), s.StartSupervisor(ctx, Pool, nil, s.Spec("w1")), s.Settle(ctx, nil)); err != nil {
		return err
	}
	for _, n := range names {
		s.Cluster.Note(n, history.Cut, "isolate")
		s.Cluster.Net.Isolate(n)
	}
	r.Inject, r.Victims = history.Now(), names
	err := cluster.Pause(ctx, s.Timing.Stopped()+s.Timing.TTL/2)
	last := names[s.Rand.IntN(len(names))]
	for _, n := range s.Cluster.Others(last) {
		s.Cluster.Note(n, history.Joined, "isolate")
		for _, peer := range s.Cluster.Others(last, n) {
			s.Cluster.Net.Restore(n, peer)
		}
	}
	majority := s.Cluster.Client(s.Cluster.Others(last)...)
	defer majority.Close()
	err = errors.Join(err, cluster.Until(ctx, last+" to be declared down", func(ctx context.Context) error {
		members, err := majority.Members(ctx)
		if err == nil && !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Name == last && m.Status == "down" }) {
			err = fmt.Errorf("nodes are %v", members)
		}
		return err
	}))
	s.Cluster.Note(last, history.Joined, "isolate")
	r.Heal = history.Now()
	return errors.Join(err, s.Cluster.Net.Join(), s.Settle(ctx, nil))
}

// schedule kills leaders within milliseconds of a due time, when a duplicate is most likely.
func (s *Stage) schedule(ctx context.Context, r *history.Round) error {
	job := s.Spec("tick", "-exit-after", "100ms", "-exit-code", "0")
	job["schedule"] = map[string]any{"every": "1s"}
	if err := s.StartSupervisor(ctx, history.Cron, nil, job); err != nil {
		return err
	}
	for kills := 0; ; kills++ {
		var due time.Time
		since := time.Now()
		err := cluster.Until(ctx, "the next scheduled run", func(context.Context) error {
			lives, err := s.Journals.Lives()
			if len(lives) == 0 || lives[len(lives)-1].Scheduled.Before(since) {
				return errors.Join(err, errors.New("it has not started"))
			}
			due = lives[len(lives)-1].Scheduled.Add(time.Second)
			return nil
		})
		if err != nil || kills == 2 {
			return err
		}
		jitter := time.Duration(s.Rand.IntN(30)-15) * time.Millisecond
		if err := errors.Join(cluster.Pause(ctx, time.Until(due)+jitter), s.failLeader(ctx, r, "kill-leader", 0)); err != nil {
			return err
		}
	}
}

// rollout pins the replicas to a follower, so that the leader's death does not itself stop any.
func (s *Stage) rollout(ctx context.Context, r *history.Round) error {
	leader, err := s.Cluster.Leader(ctx)
	if err != nil {
		return err
	}
	apply := func(version string) error {
		set := s.Spec("app", version)
		set["selector"] = map[string]any{"node": s.Cluster.Others(leader)[0]}
		set["count"] = history.WebReplicas
		set["update"] = map[string]any{"max_parallel": 1, "min_healthy_time": (s.Timing.TTL / 3).Round(time.Millisecond).String()}
		_, err := s.Client.Do(ctx, http.MethodPut, "/v1/supervisors/"+history.Web, nil, map[string]any{"name": history.Web, "children": []any{set}}, nil, s.key())
		return err
	}
	if err := apply("v1"); err != nil {
		return err
	}
	if err := s.awaitStarts(ctx, history.WebReplicas); err != nil {
		return err
	}
	applied := make(chan error, 1)
	go func() { applied <- apply("v2") }()
	err = s.awaitStarts(ctx, history.WebReplicas+1+s.Rand.IntN(2))
	delay := time.Duration(s.Rand.Int64N(int64(s.Timing.TTL / 3)))
	err = errors.Join(err, cluster.Pause(ctx, delay), s.failLeader(ctx, r, "kill-leader", 0), <-applied)
	if err == nil {
		err = s.awaitStarts(ctx, 2*history.WebReplicas)
	}
	return err
}
