package rounds

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
)

// Play runs one round, records it and reports whether the cluster converged. The round is repeated
// if its victims had no children, which can happen when leases expire on a busy machine.
func (s *Stage) Play(ctx context.Context, f nemesis.Fault) bool {
	for again := 2; ; again-- {
		r, ok := s.round(ctx, f)
		if again > 0 && ok && !f.Calm && !slices.ContainsFunc(r.Affected, func(k history.Key) bool { return !churned(k) }) {
			s.Log("   no long-lived child was running on %v; repeating the round", r.Victims)
			s.repeated++
			continue
		}
		s.record(*r)
		return ok
	}
}

func (s *Stage) record(r history.Round) {
	s.rounds = append(s.rounds, r)
	if s.Done != nil {
		s.Done(r)
	}
}

func (s *Stage) round(ctx context.Context, f nemesis.Fault) (*history.Round, bool) {
	r := &history.Round{Fault: f.Name, FastFailover: s.FastFailover, Seed: s.Seed, Pause: f.Pause, Takeover: f.Takeover, Calm: f.Calm, Held: f.Held}
	s.Log("-- round %d: %s", len(s.rounds)+1, f.Name)
	s.mu.Lock()
	s.fault = f.Name
	s.mu.Unlock()
	err := s.play(ctx, f, r)
	if err != nil {
		r.Trouble = err.Error()
	}
	r.Stalled = s.takeStalled()
	s.Log("   %s of %v: took over in %v, recovered in %v, machine stalled %v, CPU pressure %.0f %%, error %q", r.Fault, r.Victims, r.TakeoverTime.Round(time.Millisecond),
		r.RecoveryTime.Round(time.Millisecond), r.Stalled.Round(time.Millisecond), 100*r.Waited, r.Trouble)
	return r, err == nil && r.Converged != 0
}

func (s *Stage) play(ctx context.Context, f nemesis.Fault, r *history.Round) error {
	before, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if f.Servers != 0 {
		if err := s.scene().Resize(before, f.Servers); err != nil {
			return fmt.Errorf("before the fault: %w", err)
		}
	}
	if err := s.prepareKeepers(before, f); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	if f.Unfenced {
		s.removeLaunchers(before)
	}
	if err := s.Settle(before, nil); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	if err := s.Spread(before); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	p, err := s.Client.Events(before, 1<<53, false)
	if err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	r.FirstEvent = p.LastID
	s.takeStalled()
	waited, began := processorWaits(), time.Now()
	defer func() { r.Waited = float64(processorWaits()-waited) / float64(time.Since(began)) }()

	stop, churned := make(chan struct{}), make(chan struct{})
	go func() { defer close(churned); s.churn(ctx, stop, f) }()
	endChurn := func() {
		close(stop)
		<-churned
	}
	// Inject the fault at a random point in the lease period.
	if err := cluster.Pause(ctx, time.Duration(s.Rand.Int64N(int64(3*s.Timing.H)))); err != nil {
		endChurn()
		return err
	}
	above, err := s.hit(ctx, f, r)
	endChurn()
	if err == nil && f.Held != 0 {
		err = s.compare(ctx)
	}
	if err != nil {
		return err
	}
	if err := s.settled(ctx, r, above); err != nil || r.Converged == 0 {
		return err
	}
	return errors.Join(s.checkBundles(ctx), s.checkSecrets())
}

// prepareKeepers gives the nodes keepers only for a fault that needs them, and lets those forget earlier crashes.
func (s *Stage) prepareKeepers(ctx context.Context, f nemesis.Fault) error {
	err := s.Cluster.UseKeepers(ctx, f.Keeper)
	for _, name := range s.Cluster.Names() {
		err = errors.Join(err, s.Cluster.Node(name).AwaitCrashBudget(ctx, nemesis.MostCrashes))
	}
	return err
}

// hit inflicts the fault, waits for the others to take over, and heals. It returns the incarnations that the fault ended.
func (s *Stage) hit(ctx context.Context, f nemesis.Fault, r *history.Round) (above map[history.Key]uint64, err error) {
	running, _, err := s.running()
	if err != nil {
		return nil, err
	}
	r.Inject = history.Now()
	bounded, cancel := context.WithTimeout(ctx, 2*s.Timing.Takeover()+s.Cluster.ShutdownTimeout+4*f.Work)
	defer cancel()
	w, err := f.Hit(bounded, s.scene())
	if errors.Is(err, nemesis.ErrIdle) { // Play repeats the round
		r.Victims, r.Heal = w.Victims, history.Now()
		return nil, nil
	}
	r.Victims, r.Failed, r.Worked = w.Victims, w.Failed, w.Worked
	above = make(map[history.Key]uint64)
	for k, lives := range running {
		for _, l := range lives {
			if slices.Contains(w.Victims, l.Node) {
				above[k] = max(above[k], l.Incarnation)
				r.Affected = append(r.Affected, k)
			}
		}
	}
	slices.SortFunc(r.Affected, func(a, b history.Key) int { return cmpKeys(a, b) })
	if f.Keeper && !f.Takeover {
		clear(above)
	}
	if err == nil && f.Takeover {
		s.takeover(ctx, r, above)
	}
	if w.Heal == nil {
		return above, err
	}
	bounded, cancel = context.WithTimeout(ctx, 4*s.Timing.Recovery()+4*f.Work)
	defer cancel()
	if healed := w.Heal(bounded); healed != nil && err == nil {
		err = fmt.Errorf("repair: %w", healed)
	}
	r.Heal = history.Now()
	return above, err
}

func (s *Stage) scene() *nemesis.Target {
	return &nemesis.Target{Cluster: s.Cluster, Register: s.Register, Rand: s.Rand, Program: s.Binary, Lost: s.lost}
}

// takeover waits until the children of the victims run elsewhere; in a pause round, until those have also written.
func (s *Stage) takeover(ctx context.Context, r *history.Round, above map[history.Key]uint64) {
	bounded, cancel := context.WithDeadline(ctx, time.Now().Add(s.Timing.Takeover()+r.Worked-history.Now().Sub(r.Inject)))
	defer cancel()
	err := cluster.Until(bounded, "the others to take over", func(context.Context) error {
		// The client's concurrent starts and terminations are checked at the end.
		var wanted []history.Key
		for _, k := range s.Wanted() {
			if above[k] != 0 {
				wanted = append(wanted, k)
			}
		}
		running, _, err := s.running()
		if err != nil {
			return err
		}
		for _, k := range wanted {
			if !slices.ContainsFunc(running[k], func(l history.Life) bool {
				return l.Incarnation > above[k] && !slices.Contains(r.Victims, l.Node)
			}) {
				return fmt.Errorf("%s has not been taken over", k)
			}
		}
		return nil
	})
	if err != nil {
		s.Log("   %v", err)
		return
	}
	r.Taken = history.Now()
	r.TakeoverTime = r.Taken.Sub(r.Inject)
	if r.Pause {
		s.awaitFencedWrite(ctx, r, above)
	}
}

// awaitFencedWrite waits until the new incarnations have written to the register. Unless stale
// writes are already in flight, it also waits for one to be rejected.
func (s *Stage) awaitFencedWrite(ctx context.Context, r *history.Round, above map[history.Key]uint64) {
	bounded, cancel := context.WithTimeout(ctx, s.Timing.TTL)
	defer cancel()
	err := cluster.Until(bounded, "stale writes to be refused", func(context.Context) error {
		done, refused := make(map[history.Key]bool), s.Register.Waiting() > 0
		for _, w := range s.Register.Writes() {
			if w.Accepted && w.Incarnation > above[w.Key] {
				done[w.Key] = true
			}
			refused = refused || !w.Accepted && w.At > r.Inject
		}
		for _, k := range s.Wanted() {
			if above[k] != 0 && !done[k] {
				return fmt.Errorf("the new %s has not written", k)
			}
		}
		if !refused {
			return fmt.Errorf("no write was refused")
		}
		return nil
	})
	if err != nil {
		s.Log("   %v", err)
	}
}

// settled waits for the desired children and then for a period without starts or exits. Changes
// within T of the repair restart the wait; later ones are left to the checkers.
func (s *Stage) settled(ctx context.Context, r *history.Round, above map[history.Key]uint64) error {
	limit := time.Now().Add(s.Timing.Recovery() + r.Held - history.Now().Sub(r.Heal))
	// Wait beyond the bound to measure the overrun. After a recovery, a new leader restarts its
	// wait.
	bounded, cancel := context.WithDeadline(ctx, limit.Add(s.Timing.Recovery()+r.Held))
	defer cancel()
	for {
		if err := s.Settle(bounded, above); err != nil {
			s.Log("   %v", err)
			r.Wanted = s.Wanted()
			return nil // Converged stays 0
		}
		r.Converged = history.Now()
		r.RecoveryTime = r.Converged.Sub(r.Heal)
		r.Quiet = history.Interval{From: r.Converged, To: r.Converged.Add(s.Quiet)}
		disturbed, err := s.quiet(ctx, r.Quiet)
		if err != nil {
			return err
		}
		if disturbed == nil {
			break
		}
		s.Log("   disturbed: %v", disturbed)
		if time.Now().After(limit) {
			break
		}
	}
	r.Wanted = s.Wanted()
	var err error
	if r.Dump, err = s.dump(ctx); err != nil {
		return fmt.Errorf("the cluster's list: %w", err)
	}
	r.Down = s.down(ctx)
	r.LastEvent, err = s.newest(ctx)
	return err
}

// quiet waits until span ends or the running set changes. disturbed describes the change.
func (s *Stage) quiet(ctx context.Context, span history.Interval) (disturbed, err error) {
	wanted := s.Wanted()
	for history.Now() < span.To {
		if err := cluster.Pause(ctx, 20*time.Millisecond); err != nil {
			return nil, err
		}
		_, newest, err := s.running()
		if err != nil {
			return nil, err
		}
		if newest.Start > span.From {
			return fmt.Errorf("%s started", newest), nil
		}
		if err := s.exactly(wanted, nil); err != nil {
			return err, nil
		}
	}
	return nil, nil
}

func cmpKeys(a, b history.Key) int {
	switch x, y := a.String(), b.String(); {
	case x < y:
		return -1
	case x > y:
		return 1
	}
	return 0
}
