package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/actors"
	"github.com/supnode/supnode/bench/report"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxTimerLag is the lag of the load generator, at the 99th percentile, above which a missed target may
	// be the generator's fault. Lag cannot save a lease, so a target that is met still counts.
	maxTimerLag = 50 * time.Millisecond
	// idleLength is how long an idle process is measured.
	idleLength = 10 * time.Second
	// maxSettlePeriods bounds the wait until the agents make few new connections.
	maxSettlePeriods = 4
)

// The leader has one core, and the followers have the other. The generator does the work of thousands of
// hosts, so it may use both, except while the idle leader is measured.
const leaderCore, sharedCore = 0, 1

// serverMetrics are the rows of one experiment with the load generator.
type serverMetrics struct {
	idleLag, idleCPU, renewalCPU, grantMedian, grantP99, followerCPU, followerMemory *metric

	lag, startCPU, regrant, dials, leaseUsed, lapses, elections *metric
}

// serverTargets holds the optional targets of serverMetrics.
type serverTargets struct {
	idleCPU, renewalCPU, regrant target
	mayLapse                     bool // lost leases are only compared with the last release
}

func defineServers(label string, targets serverTargets) *serverMetrics {
	m := new(serverMetrics)
	row := func(name, unit string, lag **metric, t target) *metric {
		return define("servers", label+": "+name, unit, unlessVoid(lag, t))
	}
	lapses := atMost(0)
	if targets.mayLapse {
		lapses = nil
	}
	m.idleLag = row("generator's lag while idle, p99", "s", nil, nil)
	m.idleCPU = row("idle leader, share of one core", "%", &m.idleLag, targets.idleCPU)
	m.renewalCPU = row("leader's CPU time per renewal", "s", &m.idleLag, targets.renewalCPU)
	m.grantMedian = row("renewal to grant, median", "s", nil, nil)
	m.grantP99 = row("renewal to grant, p99", "s", nil, nil)
	m.followerCPU = row("idle follower, share of one core", "%", nil, nil)
	m.followerMemory = row("idle follower's memory", "MiB", nil, nil)
	m.lag = row("generator's lag in all phases, p99", "s", nil, nil)
	m.startCPU = row("leader's CPU time per start", "s", nil, nil)
	m.regrant = row("leader killed until 99 % renew", "s", &m.lag, targets.regrant)
	m.dials = row("connections per agent and failover", "×", nil, nil)
	m.leaseUsed = row("most of a lease used before a renewal", "%", nil, nil)
	m.lapses = row("leases lost", "", &m.lag, lapses)
	m.elections = row("terms beyond the failovers", "", nil, nil)
	return m
}

// unlessVoid is t, but gives no verdict if t is missed while the generator's lag was too high. t may be nil.
func unlessVoid(lag **metric, t target) target {
	if t == nil {
		return nil
	}
	return func(b *bench, m *metric) *report.Target {
		verdict := t(b, m)
		if verdict != nil && !verdict.Met && b.current.median(*lag) > maxTimerLag.Seconds() {
			return nil
		}
		return verdict
	}
}

// loadedCluster is an actorCluster whose agents are simulated by the load generator.
type loadedCluster struct {
	*actorCluster
	agents    int
	rows      *serverMetrics
	failovers int
	load      *actors.Generator
	lags      []time.Duration // of all samples so far
}

// withGenerator runs a step on servers of one version, with simulated agents of another or the same.
func (b *bench) withGenerator(ctx context.Context, servers, generator *version, agents int, step func(*loadedCluster, context.Context) error) error {
	if runtime.NumCPU() <= sharedCore {
		return errors.New("it needs two cores")
	}
	tlsDir, err := os.MkdirTemp(b.dir, "tls-")
	if err := errors.Join(err, b.buildGenerator(ctx, generator)); err != nil {
		return err
	}
	cfg := actors.Config{TLSDir: tlsDir, NoFastFailover: true} // the agents' ports refuse connections
	founders := servers
	if generator == b.release { // a cluster of a newer version would refuse these agents
		founders = generator
	}
	return b.withCluster(ctx, founders, cfg, func(c *actorCluster, ctx context.Context) (err error) {
		l := &loadedCluster{actorCluster: c, agents: agents}
		if err := l.upgradeServers(ctx, servers); err != nil {
			return err
		}
		if l.load, err = c.StartGenerator(ctx, generator.loadgen, agents); err != nil {
			return err
		}
		return errors.Join(step(l, ctx), l.load.Close())
	})
}

// allPhases returns the step that measures the idle cluster, a start and two failovers.
func allPhases(rows *serverMetrics) func(*loadedCluster, context.Context) error {
	return func(l *loadedCluster, ctx context.Context) error {
		l.rows = rows
		return l.run(ctx, l.settle, l.idle, l.startChildren, l.freezeLeader, l.settle, l.killLeader)
	}
}

// measureServers returns the experiment for one number of agents.
func (b *bench) measureServers(rows *serverMetrics, agents int) runFunc {
	return func(ctx context.Context, v *version) error {
		return b.withGenerator(ctx, v, v, agents, allPhases(rows))
	}
}

// measureMixed runs the servers of v with the agents of the other version, as during an upgrade.
func (b *bench) measureMixed(ctx context.Context, v *version) error {
	switch {
	case b.release == nil:
		return errors.New("it needs the last release")
	case v == b.release:
		return b.withGenerator(ctx, v, b.current, 1000, allPhases(serversMixed))
	}
	return b.withGenerator(ctx, v, b.release, 1000, allPhases(serversMixed))
}

func (l *loadedCluster) run(ctx context.Context, phases ...func(context.Context) error) error {
	before, err := l.Lease(ctx, l.leader)
	if err != nil {
		return err
	}
	for _, phase := range phases {
		if l.leader, err = l.Leader(ctx); err != nil {
			return err
		}
		err := errors.Join(l.Pin(leaderCore, l.leader), l.Pin(sharedCore, serversExcept(l.leader)...), l.load.Pin(leaderCore, sharedCore))
		if err != nil {
			return err
		}
		if err := phase(ctx); err != nil {
			return l.unlessLagging(ctx, err)
		}
	}
	last, err := l.sample(ctx)
	if err != nil {
		return err
	}
	after, err := l.Lease(ctx, l.server(follower))
	l.add(l.rows.leaseUsed, 100-100*last.LeastLeft.Seconds()/l.bench.lease.TTL.Seconds())
	l.count(l.rows.lapses, int(last.Lapses))
	l.count(l.rows.elections, int(after.Term-before.Term)-l.failovers)
	l.recordLag(l.rows.lag, l.lags)
	return err
}

// unlessLagging returns the failure of a phase, or nil if the generator lagged so much that the run is void.
func (l *loadedCluster) unlessLagging(ctx context.Context, failure error) error {
	s, err := l.sample(ctx)
	if err != nil || percentile(s.TimerLags, 99, len(s.TimerLags)) <= maxTimerLag {
		return errors.Join(failure, err)
	}
	log.Printf("the remaining phases are skipped: %v", failure)
	l.recordLag(l.rows.lag, s.TimerLags)
	return nil
}

func (l *loadedCluster) sample(ctx context.Context) (actors.LoadSample, error) {
	s, err := l.load.Sample(ctx)
	l.lags = append(l.lags, s.TimerLags...)
	return s, err
}

// during returns the generator's sample of the time that f takes, and the leader's CPU time in it.
func (l *loadedCluster) during(ctx context.Context, f func() error) (s actors.LoadSample, cpu time.Duration, err error) {
	if _, err := l.sample(ctx); err != nil {
		return s, 0, err
	}
	before := l.CPU(l.leader)
	if err := f(); err != nil {
		return s, 0, err
	}
	cpu = l.CPU(l.leader) - before
	s, err = l.sample(ctx)
	return s, cpu, err
}

func (l *loadedCluster) recordLag(m *metric, lags []time.Duration) {
	lag := percentile(lags, 99, len(lags))
	if l.time(m, lag); lag > maxTimerLag {
		log.Printf("%s is %s, so a missed target that depends on it is void", m.name, lag.Round(time.Millisecond))
	}
}

func (l *loadedCluster) startChildren(ctx context.Context) error {
	pool := l.newPool(sup.MaxCount, noNode)
	pool.OnAgents = true
	s, cpu, err := l.during(ctx, func() error { return l.start(ctx, pool) })
	if err == nil {
		l.time(l.rows.startCPU, cpu/time.Duration(max(s.Starts, 1)))
	}
	return err
}

// settle waits for the held streams, and for the garbage collection that follows their handshakes.
func (l *loadedCluster) settle(ctx context.Context) error {
	for range maxSettlePeriods {
		s, _, err := l.during(ctx, func() error { return sleep(ctx, 2*l.bench.lease.TTL) })
		if err != nil || s.Connections <= l.agents/4 {
			return err
		}
	}
	return nil
}

func (l *loadedCluster) idle(ctx context.Context) error {
	if err := l.load.Pin(sharedCore); err != nil {
		return err
	}
	return l.Profile(ctx, fmt.Sprint("servers-idle-", l.agents), []int{l.leader}, func() error {
		followerCPU := l.CPU(l.server(follower))
		s, cpu, err := l.during(ctx, func() error { return sleep(ctx, idleLength) })
		if err != nil {
			return err
		}
		l.recordLag(l.rows.idleLag, s.TimerLags)
		l.add(l.rows.idleCPU, 100*cpu.Seconds()/idleLength.Seconds())
		l.time(l.rows.renewalCPU, cpu/time.Duration(max(len(s.Grants), 1)))
		l.time(l.rows.grantMedian, percentile(s.Grants, 50, len(s.Grants)))
		l.time(l.rows.grantP99, percentile(s.Grants, 99, len(s.Grants)))
		followerCPU = l.CPU(l.server(follower)) - followerCPU
		l.add(l.rows.followerCPU, 100*followerCPU.Seconds()/idleLength.Seconds())
		bytes, err := l.Resident(l.server(follower))
		l.add(l.rows.followerMemory, float64(bytes)/(1<<20))
		return err
	})
}

func (l *loadedCluster) failoverWait() time.Duration { return 2 * l.bench.lease.TTL }

// loseLeader sends a signal to the leader, and waits until its leases would have expired. Either follower
// may win, so both get the leader's core.
func (l *loadedCluster) loseLeader(ctx context.Context, sig syscall.Signal) (actors.LoadSample, error) {
	s, _, err := l.during(ctx, func() error {
		return errors.Join(l.Signal(l.leader, sig), l.Pin(leaderCore, serversExcept(l.leader)...), sleep(ctx, l.failoverWait()))
	})
	l.failovers++
	log.Printf("leader %s: %d leases lost so far, and at least %s were left", sig, s.Lapses, s.LeastLeft.Round(time.Millisecond))
	l.add(l.rows.dials, float64(s.Connections)/float64(l.agents))
	return s, err
}

func (l *loadedCluster) killLeader(ctx context.Context) error {
	s, err := l.loseLeader(ctx, syscall.SIGKILL)
	if err == nil {
		l.time(l.rows.regrant, min(percentile(s.NewGrants, 99, l.agents), l.failoverWait()))
	}
	return err
}

func (l *loadedCluster) freezeLeader(ctx context.Context) error {
	_, err := l.loseLeader(ctx, syscall.SIGSTOP)
	return errors.Join(err, l.Signal(l.leader, syscall.SIGCONT), sleep(ctx, l.failoverWait()))
}

// percentile returns the time within which p percent of n events have happened, or the longest duration
// if fewer have.
func percentile(times []time.Duration, p, n int) time.Duration {
	rank := max((p*n+99)/100, 1)
	if rank > len(times) {
		return math.MaxInt64
	}
	return slices.Sorted(slices.Values(times))[rank-1]
}
