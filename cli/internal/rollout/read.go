package rollout

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// readPatience is how long a read for a verdict is retried. It outlasts an election or a node's restart.
const readPatience = 30 * time.Second

// retried repeats a read until it is answered or refused.
func retried[T any](ctx context.Context, read func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, readPatience)
	defer cancel()
	for {
		value, err := read(ctx)
		if err == nil || isRefusal(err) || !poll.Sleep(ctx, session.PollInterval) {
			return value, err
		}
	}
}

// isRefusal reports whether a read would fail again, as that of a removed supervisor does.
func isRefusal(err error) bool {
	p, ok := errors.AsType[*httpclient.Problem](err)
	return ok && p.Status < http.StatusInternalServerError && p.Status != http.StatusTooManyRequests
}

// giveUpReading says that the verdict lacks a supervisor, unless that no longer exists.
func (w *window) giveUpReading(sup supervisor.Name, err error) {
	w.unreadable = !isRefusal(err)
	if p, ok := errors.AsType[*httpclient.Problem](err); !ok || p.Status != http.StatusNotFound {
		w.sess.Notef("warning: cannot check that the children of %s stay up: %s\n", sup, eventline.Printable(err.Error()))
	}
}

func readSupervisor(ctx context.Context, sess *session.Session, sup supervisor.Name) (supervisor.Info, error) {
	return retried(ctx, func(ctx context.Context) (supervisor.Info, error) { return look(ctx, sess, sup) })
}

// readChildren returns a supervisor and its children, or its former children if their exits have stopped it.
func readChildren(
	ctx context.Context, sess *session.Session, sup supervisor.Name,
) (s supervisor.Info, children []supervisor.ChildInfo, err error) {
	s, err = readSupervisor(ctx, sess, sup)
	switch {
	case err != nil:
	case hasGivenUp(s):
		children, _ = firstChildren(ctx, sess, sup, url.Values{"status": {string(supervisor.StatusEnded)}}) // only for the causes
	default:
		children, err = firstChildren(ctx, sess, sup, url.Values{})
	}
	return s, children, err
}

// firstChildren reads one page of children, which keeps each poll cheap.
func firstChildren(ctx context.Context, sess *session.Session, sup supervisor.Name, query url.Values) ([]supervisor.ChildInfo, error) {
	return retried(ctx, func(ctx context.Context) ([]supervisor.ChildInfo, error) {
		ctx, cancel := context.WithTimeout(ctx, lookTimeout)
		defer cancel()
		var page struct{ Children []supervisor.ChildInfo }
		err := sess.Get(ctx, &page, query, "v1", "supervisors", string(sup), "children")
		return page.Children, err
	})
}
