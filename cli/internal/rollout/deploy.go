package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/supervisor"
)

// A Deploy is an apply, a rollback or a scale of a top-level supervisor. Await carries it out, and Judge then
// decides the exit status.
type Deploy struct {
	Supervisor supervisor.Name
	Changes    []supervisor.Change // from the answer to the request
	IsApply    bool                // only an apply can be a retry

	hasPlan bool
	plan    []supervisor.Change // from its dry run
	before  supervisor.Info     // just before the request, if it has a plan
	starts  startWatch

	// These serve a Fallback.
	routed       []supervisor.Key    // the children and sets with a route
	overdueLimit supervisor.Duration // the time that their starts may take
	abandoned    uint64              // the rollout in which one has exceeded it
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
// all the same. send must use the idempotency key of its context.
func (d *Deploy) Await(ctx context.Context, sess *session.Session, send func(context.Context) error) error {
	notice := interruptNotice{sess: sess, sup: d.Supervisor}
	defer notice.enable(false)
	began := time.Now()
	f := newFollower(sess, string(d.Supervisor), func(s supervisor.Info, w supervisor.Wait) string {
		notice.enable(w.Queued && !sess.JSON())
		if !w.Queued && time.Since(began) < quietTime {
			return ""
		}
		return rolloutProgress(s, w)
	})
	f.delay = progressInterval // a queued request says so at once
	d.starts = startWatch{}
	err := f.await(ctx, d.overdue, func(ctx context.Context) error { return send(api.WithIdempotencyKey(ctx, f.key)) })
	return session.MarkPending(f.sup, err)
}

// Send is Await for a single HTTP request.
func (d *Deploy) Send(ctx context.Context, sess *session.Session, r httpclient.Request) (ans httpclient.Answer, err error) {
	err = d.Await(ctx, sess, func(ctx context.Context) (err error) {
		r.Key = reqctx.IdempotencyKey(ctx)
		ans, err = sess.Do(ctx, r)
		return err
	})
	return ans, err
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

// overdue returns the error with which the request is given up, or nil.
func (d *Deploy) overdue(s supervisor.Info, w supervisor.Wait) error {
	for _, start := range s.SlowStarts {
		if start.Overdue && w.Queued && !d.mayChange(start.Supervisor.Sub(start.Child)) {
			return blockedBy(s, start)
		}
	}
	if start := d.starts.firstOverdue(s); start != nil && w.Queued {
		return blockedBy(s, *start)
	}
	return d.judgeOverdue(s, d.starts.overdue(s))
}

// blockedBy returns the error of a request that stays queued behind an overdue start.
func blockedBy(s supervisor.Info, start supervisor.SlowStart) error {
	child := start.Supervisor.Sub(start.Child)
	return session.WithStatus(fmt.Errorf(
		"this request is queued behind the start of %s, which is still %s after %s; see `supnode logs %[1]s`. "+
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
