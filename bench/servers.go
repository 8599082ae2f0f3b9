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

// maxTimerLag is the lag of the load generator, at the 99th percentile, above which a measurement
// describes the generator instead of the servers. Its targets then neither pass nor fail.
const maxTimerLag = 50 * time.Millisecond

// The leader has one core, and all other processes share the other.
const leaderCore, sharedCore = 0, 1

// serverMetrics are the rows of the goal servers for one number of agents.
type serverMetrics struct {
	agents int

	idleLag, idleCPU, renewalCPU, grantMedian, grantP99 *metric

	lag, startCPU, regrant, dials, leaseUsed, lapses, elections *metric
}

// defineServers returns the rows for a number of agents. Only the largest cluster, which is compared with
// the smallest, has targets for its costs.
func defineServers(agents int, smallest *serverMetrics) *serverMetrics {
	m := &serverMetrics{agents: agents}
	row := func(name, unit string, lag **metric, t target) *metric {
		return define("servers", fmt.Sprintf("%d agents: %s", agents, name), unit, unlessVoid(lag, t))
	}
	var idleCPU, slope, leaseUsed target
	if smallest != nil {
		idleCPU, leaseUsed = atMost(10), atMost(50)
		slope = ratio(1.2, fmt.Sprint(smallest.agents, " agents"), sum(smallest.renewalCPU))
	}
	m.idleLag = row("generator's lag while idle, p99", "s", nil, nil)
	m.idleCPU = row("idle leader, share of one core", "%", &m.idleLag, idleCPU)
	m.renewalCPU = row("leader's CPU time per renewal", "s", &m.idleLag, slope)
	m.grantMedian = row("renewal to grant, median", "s", nil, nil)
	m.grantP99 = row("renewal to grant, p99", "s", nil, nil)
	m.lag = row("generator's lag in all phases, p99", "s", nil, nil)
	m.startCPU = row("leader's CPU time per start", "s", nil, nil)
	m.regrant = row("leader killed until 99 % have a grant", "s", nil, nil)
	m.dials = row("connections per agent and failover", "×", nil, nil)
	m.leaseUsed = row("most of a lease used before a renewal", "%", &m.lag, leaseUsed)
	m.lapses = row("leases lost", "", &m.lag, atMost(0))
	m.elections = row("terms beyond the two failovers", "", nil, nil)
	return m
}

// unlessVoid is t, but gives no verdict if the generator's lag was too high. t may be nil.
func unlessVoid(lag **metric, t target) target {
	return func(b *bench, m *metric) *report.Target {
		if t == nil || b.current.median(*lag) > maxTimerLag.Seconds() {
			return nil
		}
		return t(b, m)
	}
}

// loadedCluster is an actorCluster whose agents are simulated by the load generator.
type loadedCluster struct {
	*actorCluster
	rows *serverMetrics
	load *actors.Generator
	lags []time.Duration // of all samples so far
}

// measureServers returns the experiment for one number of agents.
func (b *bench) measureServers(rows *serverMetrics) runFunc {
	return func(ctx context.Context, v *version) (err error) {
		if runtime.NumCPU() <= sharedCore {
			return errors.New("it needs two cores")
		}
		tlsDir, err := os.MkdirTemp(b.dir, "tls-")
		if err != nil {
			return err
		}
		cfg := actors.Config{TLSDir: tlsDir, NoFastFailover: true} // the agents' ports refuse connections
		return b.withCluster(ctx, v, cfg, func(c *actorCluster, ctx context.Context) (err error) {
			l := &loadedCluster{actorCluster: c, rows: rows}
			if l.load, err = c.StartGenerator(ctx, b.loadgen, rows.agents); err != nil {
				return err
			}
			return errors.Join(l.run(ctx), l.load.Close())
		})
	}
}

func (l *loadedCluster) run(ctx context.Context) error {
	before, err := l.Lease(ctx, l.leader)
	if err != nil {
		return err
	}
	for _, phase := range []func(context.Context) error{l.idle, l.startChildren, l.freezeLeader, l.killLeader} {
		if l.leader, err = l.Leader(ctx); err != nil {
			return err
		}
		err := errors.Join(l.Pin(leaderCore, l.leader), l.Pin(sharedCore, serversExcept(l.leader)...), l.load.Pin(sharedCore))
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
	l.count(l.rows.elections, int(after.Term-before.Term)-2)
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
		log.Printf("%s is %s, so the targets that depend on it are void", m.name, lag.Round(time.Millisecond))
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

func (l *loadedCluster) idle(ctx context.Context) error {
	const length = 10 * time.Second
	if err := sleep(ctx, l.bench.lease.TTL); err != nil { // for the garbage collection after the agents have joined
		return err
	}
	return l.Profile(ctx, fmt.Sprint("servers-idle-", l.rows.agents), []int{l.leader}, func() error {
		s, cpu, err := l.during(ctx, func() error { return sleep(ctx, length) })
		if err != nil {
			return err
		}
		l.recordLag(l.rows.idleLag, s.TimerLags)
		l.add(l.rows.idleCPU, 100*cpu.Seconds()/length.Seconds())
		l.time(l.rows.renewalCPU, cpu/time.Duration(max(len(s.Grants), 1)))
		l.time(l.rows.grantMedian, percentile(s.Grants, 50, len(s.Grants)))
		l.time(l.rows.grantP99, percentile(s.Grants, 99, len(s.Grants)))
		return nil
	})
}

func (l *loadedCluster) failoverWait() time.Duration { return 2 * l.bench.lease.TTL }

// loseLeader sends a signal to the leader, and waits until its leases would have expired. Either follower
// may win, so both get the leader's core.
func (l *loadedCluster) loseLeader(ctx context.Context, sig syscall.Signal) (actors.LoadSample, error) {
	s, _, err := l.during(ctx, func() error {
		return errors.Join(l.Signal(l.leader, sig), l.Pin(leaderCore, serversExcept(l.leader)...), sleep(ctx, l.failoverWait()))
	})
	l.add(l.rows.dials, float64(s.Connections)/float64(l.rows.agents))
	return s, err
}

func (l *loadedCluster) killLeader(ctx context.Context) error {
	s, err := l.loseLeader(ctx, syscall.SIGKILL)
	if err == nil {
		l.time(l.rows.regrant, min(percentile(s.NewGrants, 99, l.rows.agents), l.failoverWait()))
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
