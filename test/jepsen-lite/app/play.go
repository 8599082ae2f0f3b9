package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
)

// diagnose adds the cluster's own view to the evidence.
const diagnose = `set +e; ps axf -o pid,stat,time,args | cut -c 1-160
for c in status ps 'volumes list' 'backups list' events 'logs shop/db -n 60' 'logs shop/web -n 20'; do timeout 10 supnode $c; done
timeout 10 supnode logs shop --access --since 24h | grep -v status=200 > evidence/access.log`

func (w *world) run() (result judge.History) {
	err := w.setUp()
	plan, end := newPlanner(w.Options), w.now()+w.Time
	for err == nil && (w.now() < end || w.Time == 0 && !plan.complete()) {
		err = w.play(plan.next())
	}
	if w.ctx.Err() != nil {
		err = context.Cause(w.ctx)
	}
	_ = w.operate(diagnose) // parts of it fail on a broken cluster
	w.abort(nil)
	w.observers.Wait()
	w.record(func(h *judge.History, now judge.Time) {
		h.Rerun, h.Error, h.End = w.Rerun, errorText(err), now
		result = *h
	})
	return result
}

// play begins and ends with a healthy cluster. It returns an error only if the run cannot continue.
func (w *world) play(r round) error {
	for _, m := range r.calm {
		if m.class != disruptive {
			_ = w.take(judge.Planned, m, w.aim(m)) // the checker judges a failure
		} else if err := w.take(judge.Action, m, w.aim(m)); err != nil {
			return err
		}
		if err := w.awaitRecovery(); err != nil {
			return err
		}
	}
	if len(r.storm) == 0 {
		return nil
	}
	var targets [][]*host
	for _, m := range r.storm {
		targets = append(targets, w.aim(m))
	}
	w.failedRollout = nil
	err := together(r.storm, func(i int, m move) error {
		w.sleep(m.delay)
		if m.class == fault {
			return w.take(judge.Fault, m, targets[i])
		}
		_ = w.take(judge.Action, m, targets[i]) // it may fail during faults
		return nil
	})
	if err == nil && w.faultEndedRollout() {
		err = w.finishDeploy()
	}
	if err != nil {
		return err
	}
	return w.awaitRecovery()
}

// faultEndedRollout reports whether the last rollout has failed during a fault.
func (w *world) faultEndedRollout() (ended bool) {
	w.record(func(h *judge.History, _ judge.Time) {
		ended = w.failedRollout != nil && h.HasFault(*w.failedRollout)
	})
	return ended
}

// finishDeploy repeats a deploy that a fault has ended halfway, which supnode leaves to the operator (S50). The site
// must recover by itself first. Any other report of mixed versions remains, and fails the recovery.
func (w *world) finishDeploy() error {
	if err := w.await((*judge.History).Serving); err != nil {
		return err
	}
	_ = w.operate("supnode wait shop --timeout 2m") // it fails with mixed versions
	var shop sup.Info
	err := w.retry(func() error {
		out, err := shell(w.ctx, "supnode show shop -o json 2> /dev/null")
		return errors.Join(err, json.Unmarshal([]byte(out), &shop))
	})
	unfinished := shop.Rollout != nil && shop.Rollout.Status != sup.RolloutSucceeded
	if err != nil || !shop.MixedVersions || !unfinished {
		return err
	}
	return w.event(judge.Action, "finish-deploy", func() error { return w.retry(func() error { return w.apply(w.image) }) })
}

func together[T any](items []T, f func(int, T) error) error {
	var group sync.WaitGroup
	errs := make([]error, len(items))
	for i, item := range items {
		group.Go(func() { errs[i] = f(i, item) })
	}
	group.Wait()
	return errors.Join(errs...)
}

// aim chooses the hosts of a move while the cluster is still healthy.
func (w *world) aim(m move) []*host {
	var preferred []string
	switch {
	case m.scope == noHost:
		return []*host{nil}
	case m.scope == allHosts:
		return w.hosts
	case m.scope == spareHost:
		taken := append(w.findDatabases(), w.findLeader())
		for _, h := range w.hosts {
			if !slices.Contains(taken, h.name) {
				preferred = append(preferred, h.name)
			}
		}
	case m.scope == databaseHost || m.target == 0:
		preferred = w.findDatabases()
	case m.target == 1:
		preferred = []string{w.findLeader()}
	}
	i := slices.IndexFunc(w.hosts, func(h *host) bool { return slices.Contains(preferred, h.name) })
	if i < 0 {
		i = m.target % len(w.hosts)
	}
	return w.hosts[i : i+1]
}

func (w *world) take(kind judge.Kind, m move, hosts []*host) error {
	name := m.Name
	if m.scope != noHost && m.scope != allHosts {
		name += " " + hosts[0].name
	}
	return w.event(kind, name, func() error {
		err := together(hosts, func(_ int, h *host) error { return m.run(w, h, m.hold) })
		if kind == judge.Planned {
			w.sleep(3 * time.Second) // late effects count too
		}
		return err
	})
}

// awaitRecovery only watches until the cluster is healthy, and then reads the rows back.
func (w *world) awaitRecovery() error { return w.await((*judge.History).Healthy) }

// await records a recovery, which ends when it reaches the goal or misses a bound.
func (w *world) await(goal func(*judge.History, judge.Span) error) error {
	for start := w.now(); w.sleep(500 * time.Millisecond); {
		var pending, overdue error
		w.record(func(h *judge.History, now judge.Time) {
			s := judge.Span{Start: start, End: now}
			pending = goal(h, s)
			// The time since the last sample may turn out to be busy, and the judge would then find no missed bound.
			sampled := judge.Span{Start: start, End: w.sampled}
			if overdue = h.Overdue(sampled); overdue != nil {
				s = sampled
			}
			if slices.ContainsFunc(h.Requests, func(r judge.Request) bool { return r.Start < start && r.End == 0 }) {
				pending = errors.New("the next fault could hit a request of the last step")
			}
			if pending == nil || overdue != nil {
				h.Events = append(h.Events, judge.Event{Span: s, Kind: judge.Recovery, Name: "recovery"})
			}
		})
		if overdue != nil {
			return fmt.Errorf("the cluster did not recover: %w", overdue)
		}
		if pending == nil {
			w.print("steady after %v", (w.now() - start).Round(time.Second))
			return w.retry(w.audit)
		}
	}
	return context.Cause(w.ctx)
}
