package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/api/httpserver"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// Limits for event streams and long polls.
const (
	// maxFollowers limits concurrent streams and long polls. Further ones fail with busy.
	maxFollowers = 96
	// heartbeatEvery is the heartbeat interval of an idle stream. Clients reconnect after missing
	// several.
	heartbeatEvery = 5 * time.Second
	// longPoll is how long ?follow=true waits for an event.
	longPoll = 20 * time.Second
	// followTimeout bounds each write to a stream. Slower clients are disconnected.
	followTimeout = 10 * time.Second
	// reconnectDelay is the retry interval sent to browsers.
	reconnectDelay = time.Second
	// followPage bounds the events that are held for a client.
	followPage = 100
)

// followers limits the clients that stream events or logs.
type followers struct {
	places       chan struct{} // semaphore
	heartbeat    time.Duration
	writeTimeout time.Duration
	warnedAt     atomic.Int64 // in Unix seconds
}

func newFollowers() *followers {
	return &followers{places: make(chan struct{}, maxFollowers), heartbeat: heartbeatEvery, writeTimeout: followTimeout}
}

func (f *followers) enter() *sup.Problem {
	select {
	case f.places <- struct{}{}:
		return nil
	default:
		return &sup.Problem{
			Code: sup.CodeBusy, Bound: maxFollowers,
			Detail: fmt.Sprintf("this node is already serving %d streams", maxFollowers),
		}
	}
}

// isWarningDue reports true at most once a minute.
func (f *followers) isWarningDue() bool {
	last, now := f.warnedAt.Load(), time.Now().Unix()
	return now-last >= 60 && f.warnedAt.CompareAndSwap(last, now)
}

func (f *followers) leave() { <-f.places }

// wantsStream reports whether a request asks for server-sent events.
func wantsStream(accept string) bool { return accepts(accept, "text/event-stream") }

func accepts(accept, mediaType string) bool {
	for part := range strings.SplitSeq(accept, ",") {
		if kind, _, err := mime.ParseMediaType(strings.TrimSpace(part)); err == nil && kind == mediaType {
			return true
		}
	}
	return false
}

// recheckInterval is how often a stream checks that its token is still valid.
const recheckInterval = 250 * time.Millisecond

// following returns a context that is canceled when the server closes, or the token is revoked or expires.
func following(ctx context.Context) (context.Context, context.CancelFunc) {
	closing, pausing := httpserver.Interruptions(ctx)
	recheck, _ := ctx.Value(recheckKey{}).(func() *sup.Problem)
	ctx, cancel := context.WithCancelCause(ctx)
	go func() { // ends with the caller's cancel
		for ctx.Err() == nil {
			var due <-chan time.Time
			if recheck != nil {
				due = time.After(recheckInterval)
			}
			select {
			case <-closing:
				cancel(sup.ShuttingDown(""))
			case <-pausing:
				cancel(sup.ShuttingDown(""))
			case <-due:
				if p := recheck(); p != nil {
					cancel(p)
				}
			case <-ctx.Done():
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// poll waits for events after q.Since.
func (a *api) poll(ctx context.Context, q backend.Query) (backend.Answer, error) {
	if p := a.followers.enter(); p != nil {
		return backend.Answer{}, p
	}
	defer a.followers.leave()
	ctx, cancel := following(ctx)
	defer cancel()
	q.Stale, q.Wait = true, longPoll
	ctx = node.WithLeaderTimeout(ctx, reqctx.DefaultLeaderTimeout) // a short ?timeout= would end the poll before its answer
	ans, err := a.node.Read(ctx, q)
	if p := (*sup.Problem)(nil); errors.Is(err, context.Canceled) && errors.As(context.Cause(ctx), &p) {
		return ans, p
	}
	return ans, err
}

// stream sends events after Last-Event-ID or ?since. It reads this node's history, so events are
// ordered and gapless even without a leader. The stream ends at shutdown or if the client falls
// behind, and can be resumed at any node.
func (a *api) stream(w http.ResponseWriter, r *http.Request) {
	since, p := resumeAfter(r)
	if p == nil {
		p = a.followers.enter()
		if p != nil && a.followers.isWarningDue() { // a browser retries in silence
			a.log.Warn("refusing streams of events; use another node, or close some dashboards", "reason", p.Detail)
		}
	}
	if p != nil {
		refuseStream(w, r, p)
		return
	}
	defer a.followers.leave()
	ctx, cancel := following(r.Context())
	defer cancel()
	q := backend.Query{Kind: backend.QueryEvents, Stale: true, Since: since, Limit: followPage}
	ans, gap, err := a.resume(r.WithContext(ctx), &q)
	if err != nil {
		refuseStream(w, r, a.problem(ctx, http.MethodGet, err))
		return
	}
	discreet := !a.hasRole(ctx, Operator)
	choose := a.eventChooser(ctx, r.URL.Query().Get("path"))
	beginStream(w)
	out := eventStream{w: w, control: http.NewResponseController(w), writeTimeout: a.followers.writeTimeout}
	if gap != nil {
		err = out.writeGap(gap)
	}
	for err == nil {
		if discreet {
			ans.Discreet()
		}
		if n := len(ans.Events); n > 0 {
			q.Since = ans.Events[n-1].ID
		}
		if err = out.write(ans.Events, choose); err != nil {
			break
		}
		q.Wait = a.followers.heartbeat
		ans, err = a.node.Read(ctx, q)
		if err == nil && len(ans.Events) == 0 && ans.LastEvent < q.Since {
			// The check in resume may not have reached a leader. It reports the error when the client reconnects.
			err = backend.OtherHistory(ctx, a.node, q.Since)
		}
	}
	if ctx.Err() == nil {
		a.log.Debug("event stream closed", "client", r.RemoteAddr, "after", q.Since, "error", err)
	}
}

// resume reads the first events of a stream. If they were compacted or the ID is from another
// cluster, a browser gets the oldest retained events and a gap, because it never retries an error.
func (a *api) resume(r *http.Request, q *backend.Query) (ans backend.Answer, gap *sup.Problem, err error) {
	goesOn := isBrowser(r)
	ans, err = a.node.Read(r.Context(), *q)
	if err == nil && ans.LastEvent < q.Since {
		err, goesOn = backend.OtherHistory(r.Context(), a.node, q.Since), resumes(r)
	}
	if p := (*sup.Problem)(nil); goesOn && errors.As(err, &p) && p.Code == sup.CodeEventsCompacted {
		gap, q.Since = p, uint64(max(p.Bound, 1)-1)
		ans, err = a.node.Read(r.Context(), *q)
	}
	return ans, gap, err
}

// resumes reports whether the client reconnects automatically, like an EventSource.
func resumes(r *http.Request) bool { return isBrowser(r) || r.Header.Get("Last-Event-ID") != "" }

// isBrowser reports whether the User-Agent is a browser's. Nothing else identifies an EventSource
// before its first event.
func isBrowser(r *http.Request) bool { return strings.HasPrefix(r.UserAgent(), "Mozilla/") }

func beginStream(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // for reverse proxies
	w.WriteHeader(http.StatusOK)
}

// refuseStream rejects a stream. EventSource gives up on any status but 200, so transient errors
// are sent to it as an empty stream, which makes it reconnect.
func refuseStream(w http.ResponseWriter, r *http.Request, p *sup.Problem) {
	if !resumes(r) || !wantsStream(r.Header.Get("Accept")) || p.Code != sup.CodeNoLeader && p.Code != sup.CodeBusy {
		writeProblem(w, p)
		return
	}
	beginStream(w)
	fmt.Fprintf(w, "retry: %d\n: %s\n\n", reconnectDelay.Milliseconds(), strings.ReplaceAll(p.Detail, "\n", " "))
}

// resumeAfter is the id of the last event that the client has seen.
func resumeAfter(r *http.Request) (uint64, *sup.Problem) {
	location, text := "header.Last-Event-ID", r.Header.Get("Last-Event-ID")
	if text == "" {
		location, text = "query.since", r.URL.Query().Get("since")
	}
	if text == "" {
		return 0, nil
	}
	since, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, invalidAt(location, "invalid event ID %q: expected a number", text)
	}
	return since, nil
}

// eventStream writes server-sent events, buffering at most one page.
type eventStream struct {
	w            http.ResponseWriter
	control      *http.ResponseController
	writeTimeout time.Duration
	page         bytes.Buffer
}

// writeGap reports that events are missing.
func (s *eventStream) writeGap(gap *sup.Problem) error {
	b, err := json.Marshal(problem{gap})
	if err != nil {
		return fmt.Errorf("write a gap: %w", err)
	}
	s.page.Reset()
	fmt.Fprintf(&s.page, "event: gap\ndata: %s\n\n", b)
	return s.flush()
}

// write sends the chosen events, or a heartbeat if there are no events. The ID of the last one is
// always sent, so that a quiet stream does not resume at an event that has long been compacted.
func (s *eventStream) write(events []sup.Event, choose eventChooser) error {
	s.page.Reset()
	for i, e := range events {
		e, ok := choose(e)
		if !ok {
			if i == len(events)-1 {
				fmt.Fprintf(&s.page, "id: %d\n: heartbeat\n\n", events[i].ID)
			}
			continue
		}
		b, err := json.Marshal(e)
		if err != nil {
			return fmt.Errorf("write event %d: %w", e.ID, err)
		}
		fmt.Fprintf(&s.page, "id: %d\ndata: %s\n\n", e.ID, b)
	}
	if len(events) == 0 {
		s.page.WriteString(": heartbeat\n\n")
	}
	return s.flush()
}

// flush sends the page within the write timeout.
func (s *eventStream) flush() error {
	if err := s.control.SetWriteDeadline(time.Now().Add(s.writeTimeout)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return fmt.Errorf("set write deadline: %w", err)
	}
	if _, err := s.w.Write(s.page.Bytes()); err != nil {
		return fmt.Errorf("write to client: %w", err)
	}
	if err := s.control.Flush(); err != nil {
		return fmt.Errorf("write to client: %w", err)
	}
	return nil
}
