package rollout

import (
	"cmp"
	"context"
	"fmt"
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

// ShowProgress prints the progress of a supervisor's rollout to stderr until stop is called. Quick
// operations print nothing.
func ShowProgress(ctx context.Context, sess *session.Session, sup string) (stop func()) {
	return follow(ctx, sess, sup, NotReady, func(supervisor.Info) {})
}

// Await sends a request that starts children, and prints what progress says about their supervisor
// meanwhile. It gives up on a start that is overdue, which continues all the same.
func Await(ctx context.Context, sess *session.Session, sup string, progress Progress, send func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var overdue error
	watch := startWatch{}
	stop := follow(ctx, sess, sup, progress, func(s supervisor.Info) {
		if err := watch.overdue(s); err != nil {
			overdue = err
			cancel(err)
		}
	})
	err := send(ctx)
	stop()
	if err != nil && overdue != nil {
		return overdue
	}
	return err
}

// Send is Await for a single HTTP request.
func Send(ctx context.Context, sess *session.Session, sup string, progress Progress, r httpclient.Request) (ans httpclient.Answer, err error) {
	err = Await(ctx, sess, sup, progress, func(ctx context.Context) (err error) {
		ans, err = sess.Do(ctx, r)
		return err
	})
	return ans, err
}

// Progress says what a supervisor still waits for, like NotReady.
type Progress func(supervisor.Info) (string, error)

// SlowStarts is the Progress of a command that is otherwise silent.
func SlowStarts(s supervisor.Info) (string, error) {
	return strings.Join(describe.SlowStarts(s), "\n"), nil
}

// startWatch holds how long each slow start had taken when it was first seen.
type startWatch map[string]supervisor.Duration

// minWatched keeps a request from failing for an older start, which it may be about to replace.
const minWatched = supervisor.Duration(time.Minute)

func (w startWatch) overdue(s supervisor.Info) error {
	for _, start := range s.SlowStarts {
		child := start.Supervisor.Sub(start.Child)
		id := fmt.Sprint(child, " ", start.Incarnation)
		w[id] = cmp.Or(w[id], start.Elapsed)
		if start.Overdue && start.Elapsed-w[id] >= minWatched {
			return fmt.Errorf("%s has not started after %s: still %s; see `supnode logs %[1]s`. The start continues for at most %[4]s. "+
				"If it needs that time, follow it with `supnode wait %s`, and set init_timeout for later deploys. Otherwise apply a correction, or %s",
				child, start.Elapsed, start.Reason, start.Left, s.Name, health.EndStart(s, child))
		}
	}
	return nil
}

// follow polls a supervisor until stop is called. It prints each change of progress, and calls observe.
func follow(ctx context.Context, sess *session.Session, sup string, progress Progress, observe func(supervisor.Info)) (stop func()) {
	const delay, interval = 2 * time.Second, 500 * time.Millisecond
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		shown := ""
		for poll.Sleep(ctx, delay); ctx.Err() == nil; poll.Sleep(ctx, interval) {
			s, err := session.Fetch(ctx, sess, session.With((*api.Client).Supervisor, supervisor.Name(sup)))
			if err != nil {
				continue
			}
			if text, _ := progress(s); text != "" && text != shown && !sess.JSON() {
				fmt.Fprintln(sess.Err, text)
				shown = text
			}
			observe(s)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
