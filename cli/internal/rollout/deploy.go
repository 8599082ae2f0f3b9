package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// A Deploy is an apply, a rollback or a scale of a top-level supervisor. Await carries it out, and Judge then
// decides the exit status.
type Deploy struct {
	Supervisor supervisor.Name
	Changes    []supervisor.Change // from the answer to the request

	hasPlan bool
	plan    []supervisor.Change // from its dry run
	before  supervisor.Info     // just before the request, if it has a plan
	starts  startWatch
}

// lookTimeout bounds a read that only refines the outcome of a request.
const lookTimeout = 5 * time.Second

// Plan takes the changes of the dry run, and notes the operation that the request may have to wait for.
func (d *Deploy) Plan(ctx context.Context, sess *session.Session, changes []supervisor.Change) {
	d.hasPlan, d.plan = true, changes
	if len(changes) == 0 || changes[0].Action != supervisor.ChangeCreate {
		d.before, _ = look(ctx, sess, d.Supervisor) // the request itself reports errors
	}
}

func look(ctx context.Context, sess *session.Session, sup supervisor.Name) (supervisor.Info, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	return session.Fetch(ctx, sess, session.With((*api.Client).Supervisor, sup))
}

// Await sends the request and prints its progress. It gives up on a start that is overdue, which continues
// all the same.
func (d *Deploy) Await(ctx context.Context, sess *session.Session, send func(context.Context) error) error {
	f := follower{sess: sess, sup: string(d.Supervisor), delay: quietTime}
	if d.isAhead(d.before) {
		f.delay = progressInterval
	}
	notice := interruptNotice{sess: sess, sup: d.Supervisor}
	defer notice.enable(false)
	f.progress = func(s supervisor.Info) string {
		notice.enable(d.isAhead(s) && s.Queued > 0 && !sess.JSON())
		return d.progress(s)
	}
	d.starts = startWatch{}
	return session.MarkPending(f.sup, f.await(ctx, d.overdue, send))
}

// Send is Await for a single HTTP request.
func (d *Deploy) Send(ctx context.Context, sess *session.Session, r httpclient.Request) (ans httpclient.Answer, err error) {
	err = d.Await(ctx, sess, func(ctx context.Context) (err error) {
		ans, err = sess.Do(ctx, r)
		return err
	})
	return ans, err
}

// isAhead reports whether s shows a start or a rollout that began before the request.
func (d *Deploy) isAhead(s supervisor.Info) bool {
	if s.Status == supervisor.StatusStarting {
		return d.before.Status == s.Status && d.before.CreatedIndex == s.CreatedIndex
	}
	return awaitsAddedChild(s) || isRolling(s) && isRolling(d.before) && s.Rollout.ID == d.before.Rollout.ID
}

// awaitsAddedChild reports whether an apply is queued behind a `children start`. Without a start, a rollout or
// a group that restarts, nothing else makes requests wait. It is false while several children start, because
// s does not say which of them was added.
func awaitsAddedChild(s supervisor.Info) bool {
	hasNoOperation := s.Status == supervisor.StatusRunning && !isRolling(s) && !s.Strategy.InOrder()
	return hasNoOperation && s.Queued > 0 && len(s.Starting) == 1
}

// isOvertaken reports whether s, read after the answer to the request, shows the rollout of a later request.
func (d *Deploy) isOvertaken(s supervisor.Info) bool {
	return isRolling(s) && (d.before.Rollout == nil || s.Rollout.ID > d.before.Rollout.ID)
}

// isReplacedLater reports whether a later request is replacing a child of s. That request judges the start.
func (d *Deploy) isReplacedLater(s supervisor.Info, ch supervisor.ChildInfo) bool {
	if !d.isOvertaken(s) {
		return false
	}
	return slices.Contains(s.Rollout.Current, ch.ID) || isBetweenRuns(ch) && failedExit(ch) == nil
}

func isRolling(s supervisor.Info) bool {
	return s.Rollout != nil && s.Rollout.Status == supervisor.RolloutRunning
}

func (d *Deploy) progress(s supervisor.Info) string {
	switch {
	case !d.isAhead(s) || s.Queued == 0:
		return rolloutProgress(s)
	case len(s.Starting) == 0:
		return waiting(s)
	case d.hasPlan && len(d.plan) == 0: // interrupting the start would also fail a retry
		return withSlowStarts(fmt.Sprintf("waiting: %s is starting for an earlier request; this request does not interrupt it", awaitedStart(s)), s)
	}
	child := awaitedStart(s)
	remedy := health.EndStart(s, child)
	if s.Status == supervisor.StatusStarting { // a stop also fails the requests in the queue
		remedy += " and repeat this command"
	}
	return withSlowStarts(fmt.Sprintf("waiting: %s is starting for an earlier request; to interrupt it and go ahead, %s", child, remedy), s)
}

// awaitedStart prefers a child that the rollout is replacing to a sibling that restarts meanwhile.
func awaitedStart(s supervisor.Info) supervisor.Name {
	if isRolling(s) {
		for _, id := range s.Rollout.Current {
			if child := s.Name.Sub(id); slices.Contains(s.Starting, child) {
				return child
			}
		}
	}
	return s.Starting[0]
}

// overdue returns the error with which the request is given up, or nil.
func (d *Deploy) overdue(s supervisor.Info) error {
	for _, start := range s.SlowStarts {
		if start.Overdue && s.Queued > 0 && !d.mayChange(start.Supervisor.Sub(start.Child)) {
			return blockedBy(s, start)
		}
	}
	if start := d.starts.firstOverdue(s); start != nil && d.isAhead(s) {
		return blockedBy(s, *start)
	}
	return d.starts.overdue(s)
}

// blockedBy returns the error of a request that stays queued behind an overdue start.
func blockedBy(s supervisor.Info, start supervisor.SlowStart) error {
	child := start.Supervisor.Sub(start.Child)
	return session.WithStatus(fmt.Errorf("this request is queued behind the start of %s, which is still %s after %s; see `supnode logs %[1]s`. "+
		"To learn the outcome, run `supnode wait %[4]s`; to interrupt the start, %s",
		child, start.Reason, start.Elapsed, s.Name, health.EndStart(s, child)), session.ExitPending)
}

// mayChange reports whether the request may replace a child, or a sub-supervisor above it.
func (d *Deploy) mayChange(child supervisor.Name) bool {
	return !d.hasPlan || slices.ContainsFunc(d.plan, func(ch supervisor.Change) bool {
		path := string(d.Supervisor.Sub(ch.Child))
		if ch.Action == supervisor.ChangeSet { // it names the replica set, and only a new port of a route replaces a start
			return slices.Contains(ch.Fields, "route") && strings.HasPrefix(string(child)+".", path+".")
		}
		return ch.Child != "" && strings.HasPrefix(string(child)+"/", path+"/")
	})
}

// judged returns the children whose exits fail the request. Besides those that it has started, these are the
// ones that an earlier rollout has replaced for it, or has reverted because this request cancelled it.
func (d *Deploy) judged() childSet {
	set := childSet{}
	for _, ch := range slices.Concat(d.Changes, d.plan) {
		if ch.Action == supervisor.ChangeStart || ch.Action == supervisor.ChangeRestart {
			set.add(d.Supervisor.Sub(ch.Child))
		}
	}
	if isRolling(d.before) && d.before.Rollout.Kind == supervisor.RolloutApply {
		for _, id := range d.before.Rollout.Current {
			set.add(d.Supervisor.Sub(id))
		}
	}
	return set
}

// A childSet holds children by their supervisor.
type childSet map[supervisor.Name]map[supervisor.ChildID]bool

func (s childSet) add(path supervisor.Name) {
	k, _ := path.Parent()
	if s[k.Supervisor] == nil {
		s[k.Supervisor] = map[supervisor.ChildID]bool{}
	}
	s[k.Supervisor][k.Child] = true
}
