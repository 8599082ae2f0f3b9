package rollout

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

// recentExit is how long after its exit a running child still counts as failing.
const recentExit = time.Minute

// Judge watches the children of deploys that the cluster has completed, and returns the error that decides
// the exit status. A child that a deploy has not changed cannot give the status of a failure, because a
// pipeline would then roll back a good release.
func Judge(ctx context.Context, sess *session.Session, length time.Duration, deploys ...*Deploy) error {
	if length <= 0 {
		return nil
	}
	var failed, unfinished []error
	w := newWindow(sess, length)
	for _, d := range deploys {
		judged := d.judged()
		for _, err := range w.watchAll(ctx, judged) {
			if errors.As(err, new(unfinishedError)) {
				unfinished = append(unfinished, err)
			} else {
				failed = append(failed, err)
			}
		}
		if len(failed) > 0 {
			continue
		}
		if err := d.judgeOthers(ctx, w, judged); err != nil {
			unfinished = append(unfinished, err)
		}
	}
	err := errors.Join(append(failed, unfinished...)...)
	if err != nil && len(failed) == 0 {
		return session.WithStatus(err, session.ExitPending)
	}
	return err
}

// judgeOthers warns about the failing children that are not judged. If the deploy has changed nothing, it is
// probably a retry, and a child that has never stayed up is an error.
func (d *Deploy) judgeOthers(ctx context.Context, w window, judged childSet) error {
	s, err := look(ctx, w.sess, d.Supervisor)
	if err != nil || s.Health == nil || s.Health.Status == supervisor.HealthHealthy {
		return nil // as in Watch, a failed read is no failure
	}
	now := s.StartedAt.Add(time.Duration(s.UptimeMS) * time.Millisecond) // by the clock of the exits
	var unplaced []error
	unproven := childSet{}
	for _, ch := range workersOf(ctx, w.sess, d.Supervisor) {
		path, exit := ch.Supervisor.Sub(ch.ID), failedExit(ch)
		switch {
		case judged[ch.Supervisor][ch.ID]:
		case len(d.Changes) == 0 && hasNeverHadNode(ch):
			unplaced = append(unplaced, fmt.Errorf("%s has no node; see supnode show %[1]s", path))
		case exit == nil || ch.Status == supervisor.StatusStopped:
		case ch.Status == supervisor.StatusRunning && now.Sub(exit.At) > recentExit:
		case len(d.Changes) == 0 && exit.LongestRun > 0 && exit.LongestRun.Std() < w.length:
			unproven.add(path)
		case exit.Reason != supervisor.ExitNormal || exit.LongestRun.Std() < w.length: // otherwise it exits by design
			fmt.Fprintf(w.sess.Err, "warning: %s, which this request has not changed, is failing: %s; see supnode logs %[1]s\n", path, exitCause(exit))
		}
	}
	if err := errors.Join(append(unplaced, w.watchAll(ctx, unproven)...)...); err != nil {
		return fmt.Errorf("%s already has this manifest, but a child has never stayed up with it:\n%w", d.Supervisor, err)
	}
	return nil
}

// hasNeverHadNode reports whether a child has waited for a node since it got its spec. That has failed the
// apply of the spec, unless the child is a replica (S53).
func hasNeverHadNode(ch supervisor.ChildInfo) bool {
	isSingle := ch.ReplicaOf == "" && !ch.PerNode && ch.Schedule == nil
	return isSingle && ch.Status == supervisor.StatusPending && (ch.LastExit == nil || ch.LastExit.BeforeChange)
}

// workersOf returns the workers in a supervisor's tree that can be read.
func workersOf(ctx context.Context, sess *session.Session, sup supervisor.Name) (workers []supervisor.ChildInfo) {
	children, _ := firstChildren(ctx, sess, sup, url.Values{})
	for _, ch := range children {
		if ch.Type == supervisor.TypeSupervisor {
			workers = append(workers, workersOf(ctx, sess, sup.Sub(ch.ID))...)
		} else {
			workers = append(workers, ch)
		}
	}
	return workers
}
