package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

const (
	// quietTime is how long a request may take before anything is printed about it.
	quietTime = 2 * time.Second
	// progressInterval is the time between two looks at the supervisor of a request.
	progressInterval = 500 * time.Millisecond
)

// Explained makes op say on stderr which children of a supervisor it waits for, unless it is quick.
func Explained[T any](sess *session.Session, sup string, op session.Operation[T]) session.Operation[T] {
	return func(cl *api.Client, ctx context.Context) (T, error) {
		// The options and hooks in ctx belong to op alone.
		defer follower{sess, sup, quietTime, waiting}.start(context.Background())()
		return op(cl, ctx)
	}
}

// ExplainQueue is like Explained until stop is called, but prints nothing unless requests are queued. It is for
// a job, whose own stderr should not begin with lines about its start.
func ExplainQueue(ctx context.Context, sess *session.Session, sup string) (stop func()) {
	return follower{sess, sup, quietTime, func(s supervisor.Info) string {
		if s.Queued == 0 {
			return ""
		}
		return waiting(s)
	}}.start(ctx)
}

// Show is like session.Session.Show, and explains a wait as Explained does.
func Show(ctx context.Context, sess *session.Session, sup string, r httpclient.Request, print func(httpclient.Answer) error) error {
	stop := follower{sess, sup, quietTime, waiting}.start(ctx)
	ans, err := sess.Do(ctx, r)
	stop()
	if err != nil {
		return err
	}
	return sess.PrintAnswer(ans, print)
}

// Send sends a request that starts a supervisor, and explains a wait as Explained does. It gives up on a
// start that is overdue, which continues all the same.
func Send(ctx context.Context, sess *session.Session, sup string, r httpclient.Request) (ans httpclient.Answer, err error) {
	err = follower{sess, sup, quietTime, waiting}.await(ctx, startWatch{}.overdue, func(ctx context.Context) (err error) {
		ans, err = sess.Do(ctx, r)
		return err
	})
	return ans, err
}

// waiting says which children of a supervisor are stopping or starting.
func waiting(s supervisor.Info) string {
	var parts []string
	for _, child := range s.Stopping {
		parts = append(parts, string(child)+" is stopping")
	}
	for _, child := range s.Starting {
		parts = append(parts, string(child)+" is starting")
	}
	if len(parts) == 0 && (s.Queued > 0 || s.Status == supervisor.StatusStarting) {
		state, _ := NotReady(s)
		parts = append(parts, cmp.Or(state, string(s.Name)+" is busy with an earlier request"))
	}
	if len(parts) == 0 {
		return strings.Join(describe.SlowStarts(s), "\n") // an earlier release reports only those
	}
	return withSlowStarts("waiting: "+strings.Join(parts, ", "), s)
}

// rolloutProgress describes the rollout of a request, or else what the request is queued behind.
func rolloutProgress(s supervisor.Info) string {
	text, _ := NotReady(s) // the request itself reports a failure
	if text == "" && s.Queued > 0 {
		return waiting(s)
	}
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
	return fmt.Errorf("%s has not started after %s: still %s; see `supnode logs %[1]s`. The start continues for at most %[4]s. "+
		"If it needs that time, follow it with `supnode wait %s`, and set init_timeout for later deploys. Otherwise apply a correction, or %s",
		child, start.Elapsed, start.Reason, start.Left, s.Name, health.EndStart(s, child))
}

// A follower polls a supervisor during a request, and prints each change of its progress.
type follower struct {
	sess     *session.Session
	sup      string
	delay    time.Duration // before the first poll
	progress func(supervisor.Info) string
}

// start polls until stop is called.
func (f follower) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		shown := ""
		for poll.Sleep(ctx, f.delay); ctx.Err() == nil; poll.Sleep(ctx, progressInterval) {
			s, err := session.Fetch(ctx, f.sess, session.With((*api.Client).Supervisor, supervisor.Name(f.sup)))
			if err != nil {
				continue
			}
			if text := f.progress(s); text != "" && text != shown && !f.sess.JSON() {
				f.sess.Notef("%s\n", text)
				shown = text
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// await follows send, and cancels it once giveUp returns an error.
func (f follower) await(ctx context.Context, giveUp func(supervisor.Info) error, send func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var reason error
	progress := f.progress
	f.progress = func(s supervisor.Info) string {
		if err := giveUp(s); err != nil {
			reason = err
			cancel(err)
		}
		return progress(s)
	}
	stop := f.start(ctx)
	err := send(ctx)
	stop()
	if err != nil && reason != nil {
		return reason
	}
	return err
}
