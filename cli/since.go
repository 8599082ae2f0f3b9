package cli

import (
	"bytes"
	"context"
	"errors"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// parseSince parses a --since value: an age such as 90s or 2d, an RFC 3339 time, or a UTC date.
func parseSince(text string, now time.Time) (time.Time, error) {
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.ParseUint(days, 10, 16); err == nil {
			return now.AddDate(0, 0, -int(n)), nil
		}
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	return time.Time{}, usagef("--since %s: expected a duration such as 1h or 2d, or a time such as 2026-01-31T12:00:00Z", text)
}

// eventCursor converts a --since value, an event ID or a time, to the ID after which to start.
func eventCursor(ctx context.Context, cl *httpclient.Client, since string) (uint64, error) {
	if id, err := strconv.ParseUint(since, 10, 64); err == nil {
		return id, nil
	}
	from, err := parseSince(since, time.Now())
	if err != nil {
		return 0, err
	}
	// Binary search: events up to low are too old, and those after high are wanted.
	low, high := uint64(0), ^uint64(0)
	for probe := low; low < high; probe = low + (high-low)/2 {
		var page decodedEvents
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

// logStamp is the prefix of a log line that was requested with timestamps.
const logStamp = "2006-01-02T15:04:05.000Z "

// sinceFilter drops the lines of a timestamped log that were written before a given time. A line
// without a timestamp is treated like the line before it.
type sinceFilter struct {
	from       time.Time
	keepStamps bool

	wanted  bool // the current line
	midLine bool // the previous chunk ended within a line
}

// apply filters the next chunk. The server never splits a timestamp across chunks.
func (f *sinceFilter) apply(chunk []byte) (out []byte) {
	for line := range bytes.Lines(chunk) {
		if !f.midLine && len(line) >= len(logStamp) {
			if at, err := time.Parse(logStamp, string(line[:len(logStamp)])); err == nil {
				if f.wanted = !at.Before(f.from); !f.keepStamps {
					line = line[len(logStamp):]
				}
			}
		}
		if f.midLine = !bytes.HasSuffix(line, []byte("\n")); f.wanted {
			out = append(out, line...)
		}
	}
	return out
}
