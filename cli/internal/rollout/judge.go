package rollout

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// recentExit is how long after its exit a running child still counts as failing.
const recentExit = time.Minute

// shortRun is the length below which repeated runs make `supnode status` count a child as down.
const shortRun = 10 * time.Second

// Judge watches the children of deploys that the cluster has completed, and returns the error that decides
// the exit status. A child that a deploy has not changed cannot give the status of a failure, because a
// pipeline would then roll back a good release.
func Judge(ctx context.Context, sess *session.Session, length time.Duration, deploys ...*Deploy) error {
	if length <= 0 {
		return nil
	}
	w := newWindow(sess, length)
	for _, d := range deploys {
		w.addSet(d, d.judged())
	}
	err := w.watch(ctx)
	if w.hasFailed() {
		return err
	}
	isRetry := !slices.ContainsFunc(deploys, (*Deploy).isNewRequest)
	for _, d := range deploys {
		err = errors.Join(err, d.judgeOthers(ctx, w, isRetry))
	}
	if err != nil {
		return session.WithStatus(err, session.ExitPending)
	}
	return nil
}

// isNewRequest reports whether a deploy is anything but an apply that has changed nothing. An apply that reverts a
// rollout has no changes in its answer, but its plan replaces the child that was starting.
func (d *Deploy) isNewRequest() bool {
	reverts := isRolling(d.before) && slices.ContainsFunc(d.before.Starting, func(child supervisor.Name) bool {
		return startsChild(d.Supervisor, d.plan, child)
	})
	return !d.IsApply || len(d.Changes) > 0 || reverts
}

// judgeOthers warns about the failing children that w has not watched. In a retry, a child that has never stayed
// up gets a trial instead.
func (d *Deploy) judgeOthers(ctx context.Context, w *window, isRetry bool) error {
	if w.unreadable {
		return nil
	}
	s, err := readSupervisor(ctx, w.sess, d.Supervisor)
	if err != nil {
		w.giveUpReading(d.Supervisor, err)
		return nil
	}
	if s.Health == nil || s.Health.Status == supervisor.HealthHealthy {
		return nil
	}
	now := clusterTime(s)
	isRetry = isRetry && !d.isOvertaken(s)
	history := sync.OnceValue(func() []supervisor.Revision { return revisionsOf(ctx, w.sess, d.Supervisor) })
	var unplaced []error
	unproven := childSet{}
	for _, ch := range workersOf(ctx, w.sess, d.Supervisor) {
		path, exit := ch.Supervisor.Sub(ch.ID), failedExit(ch)
		switch {
		case w.covers(ch), ch.OneOff:
		case isRetry && hasNeverHadNode(ch):
			unplaced = append(unplaced, fmt.Errorf("%s has no node; see supnode show %[1]s", path))
		case exit == nil || ch.Status == supervisor.StatusStopped:
		case ch.Status == supervisor.StatusRunning && now.Sub(exit.At) > recentExit:
		case isRetry && hasOnlyShortRuns(exit, w.length) && !predatesResume(ch, s, history()):
			unproven.add(path)
		case exit.Reason != supervisor.ExitNormal || exit.LongestRun.Std() < w.length: // otherwise it exits by design
			w.sess.Notef("warning: %s, which this request has not changed, is failing: %s; see supnode logs %[1]s\n", path, exitCause(exit))
		}
	}
	retrial := newWindow(w.sess, w.length)
	retrial.addSet(d, unproven)
	err = errors.Join(append(unplaced, retrial.watch(ctx))...)
	if err != nil {
		return fmt.Errorf("%s already has this manifest, but a child has never stayed up with it:\n%w", d.Supervisor, err)
	}
	return nil
}

// hasOnlyShortRuns reports whether a child has never stayed up. A later crash does not undo a run that was not short.
func hasOnlyShortRuns(exit *supervisor.Exit, length time.Duration) bool {
	enough := min(requiredRun(exit, length), max(length, shortRun))
	return exit.LongestRun > 0 && exit.LongestRun.Std() < enough
}

// predatesResume reports whether a child may have had its spec before the top-level supervisor s last started.
// A stop discards the child's exits, so it may have stayed up then.
func predatesResume(ch supervisor.ChildInfo, s supervisor.Info, history []supervisor.Revision) bool {
	isResumed := false
	for _, r := range history {
		if r.Time.Before(s.StartedAt.Truncate(time.Millisecond)) {
			isResumed = true
		} else if startsChild(s.Name, r.Changes, ch.Supervisor.Sub(ch.ID)) {
			return false
		}
	}
	return isResumed
}

// startsChild reports whether the changes of the supervisor top start a child, or a sub-supervisor above it.
func startsChild(top supervisor.Name, changes []supervisor.Change, child supervisor.Name) bool {
	return slices.ContainsFunc(changes, func(c supervisor.Change) bool {
		starts := c.Action == supervisor.ChangeStart || c.Action == supervisor.ChangeRestart
		return starts && strings.HasPrefix(string(child)+"/", string(top.Sub(c.Child))+"/")
	})
}

// revisionsOf returns the revisions of a supervisor, or nil if they cannot be read.
func revisionsOf(ctx context.Context, sess *session.Session, sup supervisor.Name) []supervisor.Revision {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	history, _ := session.Fetch(ctx, sess, session.With((*api.Client).History, sup))
	return history
}

// hasNeverHadNode reports whether a child has waited for a node since it got its spec. That has failed the
// apply of the spec, unless the child is a replica (S53).
func hasNeverHadNode(ch supervisor.ChildInfo) bool {
	isSingle := ch.ReplicaOf == "" && !ch.PerNode && ch.Schedule == nil
	return isSingle && ch.Status == supervisor.StatusPending && (ch.LastExit == nil || ch.LastExit.BeforeChange)
}

// workersOf returns the workers in a supervisor's tree that can be read. It includes a sub-supervisor that has
// given up, because its restart discards the exits of its workers.
func workersOf(ctx context.Context, sess *session.Session, sup supervisor.Name) (workers []supervisor.ChildInfo) {
	children, _ := firstChildren(ctx, sess, sup, url.Values{})
	for _, ch := range children {
		if ch.Type == supervisor.TypeSupervisor {
			workers = append(workers, workersOf(ctx, sess, sup.Sub(ch.ID))...)
		}
		if ch.Type != supervisor.TypeSupervisor || failedExit(ch) != nil {
			workers = append(workers, ch)
		}
	}
	return workers
}
