package rollout

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// The defaults of apply --rollback.
const (
	DefaultTrafficWatch = 30 * time.Second
	DefaultOverdueLimit = 15 * time.Minute
)

// A Fallback returns an app to the revision that it had before a deploy, if that deploy fails.
type Fallback struct {
	Watch        time.Duration // as for Judge
	TrafficWatch time.Duration // how long the changed routes must not begin to fail
	OverdueLimit time.Duration // after which the overdue start of a child with a route has failed

	deploy     *Deploy
	revision   uint64
	ahead      uint64          // the requests before the deploy, each of which may add a revision
	wasFailing map[string]bool // by the URL of a route; nil if that is not known
}

// Prepare notes the state before a planned deploy of a manifest. It returns nil for a first apply, which has nothing
// to return to.
func (f Fallback) Prepare(ctx context.Context, sess *session.Session, d *Deploy, manifest *supervisor.Spec) (*Fallback, error) {
	if len(d.plan) > 0 && d.plan[0].Action == supervisor.ChangeCreate {
		return nil, nil
	}
	var err error
	if f.revision, err = lastRevision(ctx, sess, d.Supervisor); err != nil || f.revision == 0 {
		return nil, err
	}
	f.deploy, f.ahead = d, uint64(d.before.Queued)
	if isRolling(d.before) {
		f.ahead++
	}
	if routes, ok := lookup.Routes(ctx, sess, d.Supervisor); ok { // it warns of an error
		f.wasFailing = map[string]bool{}
		for _, r := range routes {
			f.wasFailing[r.URL] = r.Failure != ""
		}
	}
	d.overdueLimit = supervisor.Of(f.OverdueLimit)
	for k, c := range manifest.Workers(d.Supervisor, supervisor.DeclaredWorkers) {
		if c.Route != nil {
			d.routed = append(d.routed, k)
		}
	}
	return &f, nil
}

func lastRevision(ctx context.Context, sess *session.Session, sup supervisor.Name) (uint64, error) {
	history, err := session.Fetch(ctx, sess, session.With((*api.Client).History, sup))
	if len(history) == 0 {
		return 0, err
	}
	return history[len(history)-1].Revision, err
}

// Conclude takes the result of the deploy's request. It watches a deploy that has succeeded, and rolls back one that has
// failed. It returns the error that decides the exit status.
func (f *Fallback) Conclude(ctx context.Context, sess *session.Session, result error) error {
	if session.IsPending(result) || ctx.Err() != nil {
		return result
	}
	etag, obstacle := f.claim(ctx, sess, result)
	if result == nil {
		result = f.watch(ctx, sess)
	}
	if result == nil || session.IsPending(result) || ctx.Err() != nil || errors.Is(obstacle, errUnchanged) {
		return result
	}
	if obstacle == nil {
		obstacle = f.rollBack(ctx, sess, etag)
	}
	sup := f.deploy.Supervisor
	switch {
	case obstacle == nil:
		return fmt.Errorf("%w\n%s was rolled back to revision %d", result, sup, f.revision)
	case session.IsPending(obstacle):
		return fmt.Errorf("%v\nthe rollback of %s to revision %d has not finished: %w", result, sup, f.revision, obstacle)
	}
	return fmt.Errorf("%w\ncannot roll back %s to revision %d: %v", result, sup, f.revision, obstacle)
}

var (
	errUnchanged = errors.New("the request has deployed nothing new")
	errOvertaken = errors.New("another request has changed the app since; see `supnode history`")
)

// claim returns the etag that the deploy has left. A rollback on that condition cannot undo a later deploy. If earlier
// deploys have succeeded meanwhile, it also moves f.revision to the last of them.
func (f *Fallback) claim(ctx context.Context, sess *session.Session, result error) (etag string, _ error) {
	d := f.deploy
	ans, err := sess.Do(ctx, httpclient.Request{
		Method: http.MethodGet, Path: []string{"v1", "supervisors", string(d.Supervisor), "manifest"},
		Query: url.Values{"revision": {fmt.Sprint(f.revision)}},
	})
	if err != nil {
		return "", err
	}
	// These are read after the etag, so they show any request that it includes.
	s, err := readSupervisor(ctx, sess, d.Supervisor)
	if err != nil {
		return "", err
	}
	revision, err := lastRevision(ctx, sess, d.Supervisor)
	if err != nil {
		return "", err
	}
	base := revision // the one to which the deploy was applied, unless it has been overtaken
	if result == nil {
		base--
	}
	hasBegun := s.Rollout != nil && (d.before.Rollout == nil || s.Rollout.ID != d.before.Rollout.ID)
	switch {
	case base > f.revision+f.ahead, s.Queued > 0, isRolling(s) && s.Rollout.ID != d.abandoned:
		return "", errOvertaken
	case base < f.revision, result != nil && !hasBegun:
		return "", errUnchanged
	case result != nil && base > f.revision && !s.ApplyFailed && !isRolling(s):
		return "", errOvertaken
	}
	f.revision = base
	return ans.Header.Get("ETag"), nil
}

// watch judges the children, and then the requests to the changed routes. Failed requests alone cannot prove that a
// release is bad, because an outage of its database looks the same, so only this flag acts on them.
func (f *Fallback) watch(ctx context.Context, sess *session.Session) error {
	ends := time.Now().Add(f.TrafficWatch)
	if err := Judge(ctx, sess, f.Watch, f.deploy); err != nil || len(f.deploy.judged()) == 0 || time.Now().After(ends) {
		return err
	}
	if !sess.JSON() {
		sess.Notef("watching %s for %s\n", f.deploy.Supervisor, f.TrafficWatch)
	}
	for time.Now().Before(ends) && poll.Sleep(ctx, progressInterval) {
		routes, _ := lookup.Routes(ctx, sess, f.deploy.Supervisor)
		for _, r := range routes {
			hasBegunToFail := r.Failure != "" && f.wasFailing != nil && !f.wasFailing[r.URL]
			if hasBegunToFail && f.deploy.startsReplicaOf(supervisor.Key{Supervisor: r.Supervisor, Child: r.Child}) {
				return fmt.Errorf("requests to %s have begun to fail: %s", r.URL, eventline.Printable(r.Failure))
			}
		}
	}
	return errors.Join(context.Cause(ctx), Judge(ctx, sess, f.Watch, f.deploy)) // for the children that have crashed meanwhile
}

// startsReplicaOf reports whether the deploy has started a child, a replica of the set with its ID, or a supervisor above it.
func (d *Deploy) startsReplicaOf(set supervisor.Key) bool {
	return startsChild(d.Supervisor, d.Changes, set.Supervisor.Sub(set.Child)) ||
		slices.ContainsFunc(d.Changes, func(ch supervisor.Change) bool {
			starts := ch.Action == supervisor.ChangeStart || ch.Action == supervisor.ChangeRestart
			return starts && isReplicaOf(d.Supervisor.Sub(ch.Child), set)
		})
}

// isReplicaOf reports whether the path of a child names the child or set with the given key, or one of its replicas.
func isReplicaOf(child supervisor.Name, set supervisor.Key) bool {
	number, isNumbered := strings.CutPrefix(string(child), set.String()+".")
	isNumbered = isNumbered && strings.Trim(number, "0123456789") == ""
	isMember := strings.HasPrefix(string(child), string(set.Supervisor.Sub(set.Child.MemberOn(""))))
	return string(child) == set.String() || isNumbered || isMember
}

func (f *Fallback) rollBack(ctx context.Context, sess *session.Session, etag string) error {
	sup := f.deploy.Supervisor
	if !sess.JSON() {
		sess.Notef("the deploy has failed; rolling back %s to revision %d\n", sup, f.revision)
	}
	d := &Deploy{Supervisor: sup}
	ans, err := d.Send(ctx, sess, httpclient.Request{
		Method: http.MethodPost, Path: []string{"v1", "supervisors", string(sup), "rollback"},
		Body: fmt.Appendf(nil, `{"revision":%d}`, f.revision), IfMatch: etag,
	})
	if session.FailedWith(err, supervisor.CodeETagMismatch) {
		return errOvertaken
	}
	var answer struct{ Changes []supervisor.Change }
	if err == nil {
		err = ans.Into(&answer)
	}
	if err != nil {
		return err
	}
	d.Changes = answer.Changes
	return Judge(ctx, sess, f.Watch, d)
}

// judgeOverdue replaces pending, the error for an overdue start of the deploy, if the deploy has a Fallback. It returns
// nil while a child with a route may take its time, and then a failure. A rollback must interrupt neither a job nor a
// database, so the outcome stays unknown if one of those is slow.
func (d *Deploy) judgeOverdue(s supervisor.Info, pending error) error {
	hasNoRoute := func(start supervisor.SlowStart) bool {
		child := start.Supervisor.Sub(start.Child)
		return !slices.ContainsFunc(d.routed, func(set supervisor.Key) bool { return isReplicaOf(child, set) })
	}
	if pending == nil || !isRolling(s) || slices.ContainsFunc(s.SlowStarts, hasNoRoute) {
		return pending
	}
	for _, start := range s.SlowStarts {
		if start.Overdue && start.Elapsed >= d.overdueLimit {
			d.abandoned = s.Rollout.ID
			return fmt.Errorf("%s has not started after %s: still %s; see `supnode logs %[1]s`",
				start.Supervisor.Sub(start.Child), start.Elapsed, start.Reason)
		}
	}
	return nil
}
