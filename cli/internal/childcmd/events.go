package childcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/eventpath"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

type eventPage struct {
	Events []json.RawMessage `json:"events"`
	Next   uint64            `json:"next"`
	LastID uint64            `json:"last_id"`
}

func (c *command) events() *cobra.Command {
	var from string
	var follow bool
	cmd := &cobra.Command{
		Use: "events [SUP[/CHILD]]", Short: "Print the events of the cluster, a supervisor or a child", Args: session.TakesOptional("SUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := strings.Join(args, "")
			if err := session.CheckPath(path); err != nil {
				return err
			}
			cl, err := c.Client()
			if err != nil {
				return err
			}
			since, err := eventCursor(cmd.Context(), httpclient.Of(cl), from)
			if err != nil {
				return err
			}
			if follow {
				return c.followEvents(cmd.Context(), cl, since, path)
			}
			return c.printEvents(cmd.Context(), httpclient.Of(cl), since, path)
		},
	}
	cmd.Flags().StringVar(&from, "since", "0", "only events after this event ID, age (such as 1h) or RFC 3339 time")
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "stream new events until interrupted")
	c.AddClientFlags(cmd)
	return cmd
}

// printEvents prints all events after since. Under -o json, each event is one line.
func (c *command) printEvents(ctx context.Context, cl *httpclient.Client, since uint64, path string) error {
	lines, query := eventline.New(c.Out), url.Values{}
	if path != "" {
		query.Set("path", path)
	}
	found, err := c.printPages(ctx, cl, lines, query, &since, path)
	if query.Has("path") && session.NeedsUpgrade(err) { // a node of format 10; only printEvent filters then
		var more bool
		more, err = c.printPages(ctx, cl, lines, url.Values{}, &since, path)
		found = found || more
	}
	if err == nil && !found && path != "" {
		fmt.Fprintf(c.Err, "supnode: no events found for %s; supnode ps lists the names\n", path)
	}
	return err
}

// printPages prints the events after since, up to the newest, and advances since past each page.
func (c *command) printPages(
	ctx context.Context, cl *httpclient.Client, lines *eventline.Writer, query url.Values, since *uint64, path string,
) (found bool, err error) {
	for {
		var page eventPage
		query.Set("since", strconv.FormatUint(*since, 10))
		err := cl.Get(ctx, &page, query, "v1", "events")
		if c.passGap(err, since) {
			continue
		}
		if err != nil {
			return found, err
		}
		for _, raw := range page.Events {
			printed, err := c.printEvent(lines, raw, path)
			if err != nil {
				return found, unprintable{err}
			}
			found = found || printed
		}
		*since = page.Next
		if page.Next >= page.LastID {
			return found, nil
		}
	}
}

// unprintable marks an error of printEvent, as opposed to one of a request.
type unprintable struct{ error }

func (e unprintable) Unwrap() error { return e.error }

// followEvents streams events until ctx is done, resuming after the last event if the stream
// breaks. Every node serves the same sequence, even without a leader.
func (c *command) followEvents(ctx context.Context, cl *api.Client, since uint64, path string) error {
	lines := eventline.New(c.Out)
	if path != "" {
		// The node filters the history. If it cannot, the stream has the same events, or explains the failure.
		_, err := c.printPages(ctx, httpclient.Of(cl), lines, url.Values{"path": {path}, "consistency": {"stale"}}, &since, path)
		if errors.As(err, &unprintable{}) {
			return err
		}
	}
	warned := false
	print := func(id uint64, event json.RawMessage) error {
		since, warned = id, false
		_, err := c.printEvent(lines, event, path)
		return err
	}
	retry := func(err error) bool {
		if session.FailedWith(err, supervisor.CodeBusy) {
			return false
		}
		if !warned {
			fmt.Fprintf(c.Err, "supnode: %s; retrying\n", err)
		}
		warned = true
		return true
	}
	for {
		err := cl.FollowJSON(ctx, since, print, retry)
		if ctx.Err() != nil {
			return nil // an interrupt is the normal way to stop
		}
		if !c.passGap(err, &since) {
			return err
		}
	}
}

// passGap handles an event ID beyond the cluster's newest, as after a restore: it prints a notice
// and moves since to the oldest retained event.
func (c *command) passGap(err error, since *uint64) bool {
	gap := (*httpclient.Problem)(nil)
	if !errors.As(err, &gap) || gap.Code != string(supervisor.CodeEventsCompacted) || gap.Bound == 0 || *since < gap.Bound {
		return false
	}
	fmt.Fprintf(c.Err, "supnode: %s; continuing from event %d\n", gap, gap.Bound)
	*since = gap.Bound - 1
	return true
}

// printEvent prints an event if it concerns path, or if path is empty.
func (c *command) printEvent(lines *eventline.Writer, raw json.RawMessage, path string) (printed bool, err error) {
	var e supervisor.Event
	err = json.Unmarshal(raw, &e)
	switch {
	case !eventpath.Matches(e, path):
		return false, nil
	case c.JSON():
		_, err := fmt.Fprintf(c.Out, "%s\n", raw)
		return true, err
	case err != nil:
		return false, fmt.Errorf("decode event: %w", err)
	}
	return true, lines.Write(e)
}

// eventCursor converts a --since value, an event ID or a time, to the ID after which to start.
func eventCursor(ctx context.Context, cl *httpclient.Client, since string) (uint64, error) {
	if id, err := strconv.ParseUint(since, 10, 64); err == nil {
		return id, nil
	}
	from, err := session.ParseSince(since, time.Now())
	if err != nil {
		return 0, err
	}
	// Binary search: events up to low are too old, and those after high are wanted.
	low, high := uint64(0), ^uint64(0)
	for probe := low; low < high; probe = low + (high-low)/2 {
		var page session.EventPage
		err := cl.Get(ctx, &page, url.Values{"since": {strconv.FormatUint(probe, 10)}, "limit": {"1"}}, "v1", "events")
		var p *httpclient.Problem
		switch {
		case errors.As(err, &p) && p.Code == string(supervisor.CodeEventsCompacted) && p.Bound > probe+1:
			low = p.Bound - 1
		case err != nil:
			return 0, err
		case len(page.Events) > 0 && page.Events[0].Time.Before(from):
			low, high = page.Events[0].ID, min(high, page.LastID)
		default:
			high = probe
		}
	}
	return low, nil
}
