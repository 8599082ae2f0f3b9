package rollout

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

const (
	// quietTime is how long a request may take before anything is printed about it.
	quietTime = 2 * time.Second
	// progressInterval is the time between two looks at the supervisor of a request.
	progressInterval = 500 * time.Millisecond
)

// Explained makes op, which sends one request to a supervisor, say on stderr what it waits for, unless it is quick.
func Explained[T any](sess *session.Session, sup string, op session.Operation[T]) session.Operation[T] {
	return func(cl *api.Client, ctx context.Context) (T, error) {
		f := newFollower(sess, sup, waiting)
		defer f.start(context.Background())() // the options and hooks in ctx belong to op alone
		return op(cl, api.WithIdempotencyKey(ctx, f.key))
	}
}

// SendJob sends a request that starts a job. It explains a wait only while the request is queued, because
// the job's own stderr should not begin with lines about its start.
func SendJob(ctx context.Context, sess *session.Session, sup string, r httpclient.Request) (httpclient.Answer, error) {
	return newFollower(sess, sup, func(s supervisor.Info, w supervisor.Wait) string {
		return describe.When(w.Queued, waiting(s, w))
	}).send(ctx, r)
}

// Show is like session.Session.Show, and explains a wait as Explained does.
func Show(ctx context.Context, sess *session.Session, sup string, r httpclient.Request, print func(httpclient.Answer) error) error {
	ans, err := newFollower(sess, sup, waiting).send(ctx, r)
	if err != nil {
		return err
	}
	return sess.PrintAnswer(ans, print)
}

// Send sends a request that starts a supervisor, and explains a wait as Explained does. It gives up on a
// start that is overdue, which continues all the same.
func Send(ctx context.Context, sess *session.Session, sup string, r httpclient.Request) (ans httpclient.Answer, err error) {
	f, starts := newFollower(sess, sup, waiting), startWatch{}
	r.Key = f.key
	overdue := func(s supervisor.Info, _ supervisor.Wait) error { return starts.overdue(s) }
	err = f.await(ctx, overdue, func(ctx context.Context) (err error) {
		ans, err = sess.Do(ctx, r)
		return err
	})
	return ans, err
}

// ReadWait asks what the request with this key waits for. An empty key stands for the operation in progress.
func ReadWait(ctx context.Context, sess *session.Session, sup, key string) (w supervisor.Wait, err error) {
	err = sess.Get(ctx, &w, url.Values{"request": {key}}, "v1", "supervisors", sup, "waiting")
	return w, err
}

// waiting says what a request waits for.
func waiting(s supervisor.Info, w supervisor.Wait) string {
	switch {
	case w.Reason == "" && w.Queued:
		return withSlowStarts(fmt.Sprintf("waiting: %s is busy with an earlier request", s.Name), s)
	case w.Reason == "":
		return strings.Join(describe.SlowStarts(s), "\n")
	case !w.Queued && slices.Contains(s.Starting, w.Child): // its own start gets advice only once it is slow
		w.Remedy = ""
	}
	return withSlowStarts("waiting: "+describe.Wait(w), s)
}

// rolloutProgress describes the rollout of a request, or else what the request is queued behind.
func rolloutProgress(s supervisor.Info, w supervisor.Wait) string {
	if w.Queued {
		return waiting(s, w)
	}
	text, _ := NotReady(s) // the request itself reports a failure
	return text
}

// startWatch holds how long each slow start had taken when it was first seen.
type startWatch map[string]supervisor.Duration

// minWatched keeps a request from failing for an older start, which it may be about to replace.
const minWatched = supervisor.Duration(time.Minute)

// firstOverdue returns the first overdue start that has been watched for long enough, or nil.
func (w startWatch) firstOverdue(s supervisor.Info) *supervisor.SlowStart {
	i := slices.IndexFunc(s.SlowStarts, func(start supervisor.SlowStart) bool {
		id := fmt.Sprint(start.Supervisor.Sub(start.Child), " ", start.Incarnation)
		w[id] = cmp.Or(w[id], start.Elapsed)
		return start.Overdue && start.Elapsed-w[id] >= minWatched
	})
	if i < 0 {
		return nil
	}
	return &s.SlowStarts[i]
}

// overdue returns the error of a request whose own start is overdue, or nil.
func (w startWatch) overdue(s supervisor.Info) error {
	start := w.firstOverdue(s)
	if start == nil {
		return nil
	}
	child := start.Supervisor.Sub(start.Child)
	err := fmt.Errorf("%s has not started after %s: still %s; see `supnode logs %[1]s`. The start continues for at most %[4]s. "+
		"If it needs that time, follow it with `supnode wait %s`, and set init_timeout for later deploys. Otherwise apply a correction, or %s",
		child, start.Elapsed, start.Reason, start.Left, s.Name, health.EndStart(s, child))
	return session.WithStatus(err, session.ExitPending)
}

// A follower polls a supervisor during a request, and prints each change of its progress.
type follower struct {
	sess     *session.Session
	sup      string
	delay    time.Duration // before the first poll
	key      string        // the idempotency key that the request must have
	progress func(supervisor.Info, supervisor.Wait) string
}

func newFollower(sess *session.Session, sup string, progress func(supervisor.Info, supervisor.Wait) string) follower {
	return follower{sess: sess, sup: sup, delay: quietTime, key: rand.Text(), progress: progress}
}

// send sends a request and follows it.
func (f follower) send(ctx context.Context, r httpclient.Request) (httpclient.Answer, error) {
	r.Key = f.key
	defer f.start(ctx)()
	return f.sess.Do(ctx, r)
}

// read returns the supervisor, and what the request waits for.
func (f follower) read(ctx context.Context) (s supervisor.Info, w supervisor.Wait, err error) {
	s, err = session.Fetch(ctx, f.sess, session.With((*api.Client).Supervisor, supervisor.Name(f.sup)))
	if err != nil {
		return s, w, err
	}
	w, err = ReadWait(ctx, f.sess, f.sup, f.key)
	return s, w, err
}

// start polls until stop is called.
func (f follower) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		shown := ""
		stops := stopWatch{explained: map[supervisor.Key]bool{}}
		for poll.Sleep(ctx, f.delay); ctx.Err() == nil; poll.Sleep(ctx, progressInterval) {
			s, w, err := f.read(ctx)
			if err != nil {
				continue
			}
			text := f.progress(s, w)
			if text == "" || f.sess.JSON() {
				continue
			}
			if text != shown {
				f.sess.Notef("%s\n", text)
				shown = text
			}
			if explanation := stops.explain(ctx, f.sess, w); explanation != "" {
				f.sess.Notef("%s\n", explanation)
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// await follows send, and cancels it once giveUp returns an error.
func (f follower) await(ctx context.Context, giveUp func(supervisor.Info, supervisor.Wait) error, send func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var reason error
	progress := f.progress
	f.progress = func(s supervisor.Info, w supervisor.Wait) string {
		if err := giveUp(s, w); err != nil {
			reason = err
			cancel(err)
		}
		return progress(s, w)
	}
	stop := f.start(ctx)
	sent := time.Now()
	err := send(ctx)
	stop()
	printFailedStart(ctx, f.sess, err, sent)
	if err != nil && reason != nil {
		return reason
	}
	return err
}
