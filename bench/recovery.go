package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/supnode/supnode/bench/actors"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

const (
	// Three hosts with slowHost of a core each need about a minute for the starts of all replicas.
	slowReplicas = 48
	slowWork     = 800 * time.Millisecond
	slowHost     = 0.22

	// maxRecoveryRatio ends the wait for replicas that do not return. Their result is then this value.
	maxRecoveryRatio = 2.5
)

// An outage makes all replicas of the supervisor app/web start again. It returns when its cause has ended.
type outage func(*smallCluster, context.Context) error

// outageLength outlasts every lease. It is 5 s with the default lease.
func (s *smallCluster) outageLength() time.Duration { return s.leaseTTL + 2*time.Second }

func (s *smallCluster) cutPower(ctx context.Context) error {
	kill := func(n *cluster.Node) error { return n.Kill() } // its guardian then kills the commands
	return errors.Join(s.onServers(kill), sleep(ctx, s.outageLength()), s.onServers((*cluster.Node).Start))
}

func (s *smallCluster) pauseServers(ctx context.Context) error {
	return errors.Join(s.onServers((*cluster.Node).Pause), sleep(ctx, s.outageLength()), s.onServers((*cluster.Node).Resume))
}

func (s *smallCluster) partition(ctx context.Context) error {
	for _, name := range s.servers() {
		s.Net.Isolate(name)
	}
	return errors.Join(sleep(ctx, 2*s.outageLength()), s.Net.Join())
}

// restartGroup restarts the sub-supervisor of the replicas, as the crash of a sibling does under one_for_all. The
// recovery begins with its request.
func (s *smallCluster) restartGroup(ctx context.Context) error {
	client := s.Client()
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the request would wait for all replicas
	defer cancel()
	s.recoveryBegan = time.Now()
	if op := client.Operate(ctx, history.OpRestart, history.Key{Supervisor: "app", Child: "web"}, nil, "group"); op.Outcome == history.Refused {
		return errors.New(op.Detail)
	}
	return nil
}

// slowStarts measures how long replicas that compute need after an outage, relative to their own work.
func (b *bench) slowStarts(m *metric, begin outage) runFunc {
	return func(ctx context.Context, v *version) (err error) {
		s, err := b.startSmallCluster(ctx, v, 0)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.close()) }()
		web := map[string]any{"selector": "spread", "children": []any{s.replicas("replica", slowReplicas)}}
		if err := s.deploy(ctx, slowReplicas, map[string]any{"id": "web", "supervisor": web}); err != nil {
			return err
		}
		s.children.work.Store(int64(slowWork))
		if err := errors.Join(s.limitServers(slowHost), begin(s, ctx)); err != nil {
			return err
		}
		ownWork := slowReplicas * slowWork.Seconds() / (3 * slowHost)
		began := cmp.Or(s.recoveryBegan, time.Now())
		s.children.await(ctx, slowReplicas, time.Duration(maxRecoveryRatio*ownWork*float64(time.Second)))
		v.add(m, min(time.Since(began).Seconds()/ownWork, maxRecoveryRatio))
		log.Printf("%s: %d starts of %d replicas", v.name, s.children.starts.Load(), slowReplicas)
		v.count(repeatedStarts, max(int(s.children.starts.Load())-slowReplicas, 0))
		return ctx.Err()
	}
}

// deploy starts the supervisor app with one child, waits for its replicas, and resets the count of starts.
func (s *smallCluster) deploy(ctx context.Context, replicas int, child map[string]any) error {
	client := s.Client(s.servers()...)
	defer client.Close()
	manifest := map[string]any{"name": "app", "selector": "spread", "children": []any{child}}
	if err := client.StartSupervisor(ctx, manifest, "app"); err != nil {
		return err
	}
	if !s.children.await(ctx, replicas, time.Minute) {
		return fmt.Errorf("%d of %d replicas serve", s.children.serving.Load(), replicas)
	}
	s.children.starts.Store(0)
	return nil
}

const (
	headroomAgents = 50
	headroomLimit  = 75 * time.Second
)

// headrooms are the quotas that leastHeadroom tries, as multiples of the leader's steady need.
var headrooms = []float64{1.5, 2, 3, 4, 8}

// leastHeadroom finds the smallest quota with which the servers recover from a pause.
func (b *bench) leastHeadroom(ctx context.Context, v *version) error {
	for _, headroom := range headrooms {
		took, recovered, err := b.recoverWith(ctx, v, headroom)
		if err != nil {
			return err
		}
		if recovered {
			v.add(leastHeadroom, headroom)
			v.time(headroomRecovery, took)
			return nil
		}
		log.Printf("%s: no recovery with a headroom of %g", v.name, headroom)
	}
	return errors.New("the servers did not recover with any headroom")
}

func (b *bench) recoverWith(ctx context.Context, v *version, headroom float64) (took time.Duration, recovered bool, err error) {
	s, err := b.startSmallCluster(ctx, v, headroomAgents)
	if err != nil {
		return 0, false, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	const replicas = 2 * headroomAgents
	set := s.replicas("replica", replicas)
	set["max_per_node"] = 2 // so that every agent must return
	if err := s.deploy(ctx, replicas, set); err != nil {
		return 0, false, err
	}
	need, err := s.steadyNeed(ctx)
	if err != nil {
		return 0, false, err
	}
	if err := errors.Join(s.limitServers(headroom*need), sleep(ctx, 2*s.outageLength()), s.pauseServers(ctx)); err != nil {
		return 0, false, err
	}
	began := time.Now()
	for time.Since(began) < headroomLimit && s.children.await(ctx, replicas, headroomLimit-time.Since(began)) {
		took = time.Since(began)
		starts := s.children.starts.Load()
		if sleep(ctx, 2*s.outageLength()) == nil && s.children.starts.Load() == starts && s.children.serving.Load() == replicas {
			return took, true, nil
		}
	}
	return 0, false, ctx.Err()
}

// steadyNeed returns the share of a core that the idle leader uses.
func (s *smallCluster) steadyNeed(ctx context.Context) (share float64, err error) {
	const settle, interval = 4 * time.Second, 8 * time.Second
	leader, err := s.Leader(ctx)
	if err != nil {
		return 0, err
	}
	pid, _ := s.Node(leader).PID()
	settled := sleep(ctx, settle)
	before := actors.ProcessCPU(pid)
	waited := sleep(ctx, interval)
	return (actors.ProcessCPU(pid) - before).Seconds() / interval.Seconds(), errors.Join(settled, waited)
}
