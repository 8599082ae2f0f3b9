package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// Restart runs a server-side restart and cancels it if the command is interrupted.
func Restart(ctx context.Context, sess *session.Session, sup string, o supervisor.RestartOptions) error {
	cl, err := sess.HTTP()
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	f := newFollower(sess, sup, rolloutProgress)
	stopProgress := f.start(ctx)
	r, err := session.Send(ctx, sess, func(cl *api.Client, ctx context.Context) (supervisor.RolloutInfo, error) {
		return cl.RollingRestart(api.WithIdempotencyKey(ctx, f.key), supervisor.Name(sup), o)
	})
	stopProgress()
	if err != nil && ctx.Err() != nil {
		stop() // a second signal ends the command
		cancel := httpclient.Request{
			Method: http.MethodPost, Path: []string{"v1", "supervisors", sup, "cancel"},
			Query: url.Values{"request": {f.key}},
		}
		if _, err := cl.Do(context.WithoutCancel(ctx), cancel); err != nil {
			return fmt.Errorf("interrupted, but the restart was not cancelled: %w", err)
		}
		return fmt.Errorf("interrupted; the restart of %s was cancelled", sup)
	}
	info := r.Value
	switch err := cmp.Or(err, r.DecodeErr); {
	case err != nil:
		return session.MarkPending(sup, err)
	case o.Secret != "" && (info.Total == 0 || sess.JSON()): // its users may be scheduled or stopped
		return nil
	case info.Total == 0:
		return fmt.Errorf("%s has no running children", sup)
	case info.Done == 0:
		return fmt.Errorf("no child of %s was restarted: no node is eligible to run them again", sup)
	}
	skipped := describe.When(info.Skipped > 0, fmt.Sprintf(", %d skipped (stopped, or no eligible node)", info.Skipped))
	return sess.PrintAnswer(r.Pages[0], sess.LinePrinter("%s%s: %d restarted%s",
		sup, describe.When(o.Set != "", "/"+string(o.Set)), info.Done, skipped))
}

// RestartFromClient restarts children in batches, for clusters below cluster version 3, which have
// no server-side restart.
func RestartFromClient(ctx context.Context, sess *session.Session, sup string, watch time.Duration) error {
	cl, err := sess.Client()
	if err != nil {
		return err
	}
	info, err := cl.Supervisor(ctx, supervisor.Name(sup))
	if err != nil {
		return err
	}
	children, err := cl.Children(ctx, supervisor.Name(sup))
	if err != nil {
		return err
	}
	if children = slices.DeleteFunc(children, IsDown); len(children) == 0 {
		return fmt.Errorf("%s has no running children", sup)
	}
	left, size := len(children), min(supervisor.AtOnce(len(children)), maxConcurrent)
	if info.Strategy.InOrder() {
		size = 1
	}
	for batch := range slices.Chunk(children, size) {
		var ids []supervisor.ChildID
		for _, ch := range batch {
			ids = append(ids, ch.ID)
		}
		if _, err = ForEachChild(ctx, sess, batch, (*api.Client).RestartChild); err == nil {
			err = Watch(ctx, sess, sup, ids, watch)
		}
		if left -= len(batch); err != nil {
			return fmt.Errorf("%w%s", err,
				describe.When(left > 0, fmt.Sprintf("\n%d remaining children of %s were not restarted", left, sup)))
		}
	}
	return sess.LinePrinter("%s: %d restarted", sup, len(children))(httpclient.Answer{})
}

// maxConcurrent bounds the requests that one command sends at the same time.
const maxConcurrent = 16

// IsDown reports whether a child was stopped or has exited for good.
func IsDown(ch supervisor.ChildInfo) bool {
	return ch.Status == supervisor.StatusStopped || ch.Status == supervisor.StatusExited
}

// ForEachChild calls a method for several children and returns the responses as one list.
func ForEachChild(
	ctx context.Context, sess *session.Session, children []supervisor.ChildInfo,
	method func(*api.Client, context.Context, supervisor.Key) error,
) (httpclient.Answer, error) {
	bodies, errs := make([]json.RawMessage, len(children)), make([]error, len(children))
	slots := make(chan struct{}, maxConcurrent)
	var wg sync.WaitGroup
	for i, ch := range children {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			op := session.Action(method, supervisor.Key{Supervisor: ch.Supervisor, Child: ch.ID})
			r, err := session.Send(ctx, sess, Explained(sess, string(ch.Supervisor), op))
			if errs[i] = err; err == nil {
				bodies[i] = r.Pages[0].Body
			}
		})
	}
	wg.Wait()
	body, err := json.Marshal(map[string]any{"children": bodies})
	return httpclient.Answer{Body: body}, errors.Join(append(errs, err)...)
}
