package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/nomad"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
)

// silenceMetrics hold the worst values of all rounds, in each of which a follower stays paused.
type silenceMetrics struct{ tolerated, replaced, ratio, oldCopies *metric }

func defineSilence(name string, oldCopies target) silenceMetrics {
	m := silenceMetrics{
		define("silence", name+": silence tolerated", "s", nil),
		define("silence", name+": worst replacement", "s", nil),
		define("silence", name+": ratio of the two", "×", nil),
		define("silence", name+": old copies still running", "", oldCopies),
	}
	m.tolerated.higherIsBetter = true
	return m
}

var (
	defaultSilence      = defineSilence("supnode, default", atMost(0))
	nomadDefaultSilence = defineSilence("Nomad, default", nil)
	tunedSilence        = defineSilence("supnode, tuned", atMost(0))
	nomadTunedSilence   = defineSilence("Nomad, tuned", nil)
)

// silence measures supnode with the lease of the run, or with the shortest one.
func (b *bench) silence(tuned bool) runFunc {
	return func(ctx context.Context, v *version) error {
		trial, rows := *b, defaultSilence
		if tuned {
			trial.lease, rows = shortLeases[0], tunedSilence
		}
		return trial.withCommands("off", func(s *commandCluster, ctx context.Context) error {
			return v.measureSilence(ctx, supnodePeer{s}, s.Dir, trial.lease.H, rows)
		})(ctx, v)
	}
}

// nomadSilence measures Nomad, whose heartbeats are up to twice min_heartbeat_ttl apart.
func (b *bench) nomadSilence(h nomad.Heartbeats, period time.Duration, rows silenceMetrics) runFunc {
	return func(ctx context.Context, v *version) error {
		return b.withNomad(ctx, h, func(o orchestrator, dir string) error { return v.measureSilence(ctx, o, dir, period, rows) })
	}
}

// measureSilence stops a follower's own process, but not its commands, at a random point between two
// heartbeats. The silence is tolerated until one of its commands is killed or the node is declared down.
func (v *version) measureSilence(ctx context.Context, o orchestrator, dir string, period time.Duration, rows silenceMetrics) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	marks, script, err := markingScript(dir)
	if err = errors.Join(err, o.Run(ctx, peerCommands, script)); err != nil {
		return err
	}
	err = cluster.Until(ctx, "the commands to start", func(context.Context) error {
		if n := len(commandsBelow(o.PIDs()...)); n != peerCommands {
			return fmt.Errorf("%d are running", n)
		}
		return nil
	})
	if err := errors.Join(err, sleep(ctx, time.Second), sleepRandom(ctx, period)); err != nil {
		return err
	}
	victim, err := o.Follower(ctx)
	if err != nil {
		return err
	}
	old := commandsBelow(victim)
	before, err := os.ReadFile(marks)
	if err != nil || len(old) == 0 {
		return errors.Join(err, errors.New("found no command on the follower"))
	}
	want, lost := len(before)+len(old), len(old)
	if err := syscall.Kill(victim, syscall.SIGSTOP); err != nil {
		return err
	}
	defer func() { _ = syscall.Kill(victim, syscall.SIGCONT) }() // the cluster is closed next
	var tolerated, replaced time.Duration
	for began := time.Now(); replaced == 0; {
		if err := sleep(ctx, 5*time.Millisecond); err != nil {
			return fmt.Errorf("waiting for the replacements: %w", err)
		}
		elapsed := time.Since(began)
		started, err := os.ReadFile(marks)
		old = slices.DeleteFunc(old, func(pid int) bool { p, ok := proc.Get(pid); return !ok || p.Gone() })
		if tolerated == 0 && err == nil {
			var down bool
			if down, err = o.LostNode(ctx); down || len(old) < lost {
				tolerated = elapsed
			}
		}
		if err != nil {
			return err
		}
		if len(started) >= want {
			replaced = elapsed
		}
	}
	if tolerated == 0 {
		return errors.New("commands were restarted although the follower was not lost")
	}
	least, most := v.worst(rows.tolerated, tolerated.Seconds(), math.Min), v.worst(rows.replaced, replaced.Seconds(), math.Max)
	v.samples[rows.ratio] = []float64{most / least}
	v.worst(rows.oldCopies, float64(len(old)), math.Max)
	return nil
}

// worst keeps only the worst sample of m, and returns it.
func (v *version) worst(m *metric, x float64, worse func(a, b float64) float64) float64 {
	for _, earlier := range v.samples[m] {
		x = worse(x, earlier)
	}
	v.samples[m] = []float64{x}
	return x
}
