package dev

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// Timing of event polling.
const (
	lookEvery   = 100 * time.Millisecond
	lookTimeout = time.Second // a paused node accepts requests but does not respond
)

type page struct {
	Events []sup.Event `json:"events"`
	Next   uint64      `json:"next"`
	LastID uint64      `json:"last_id"`
}

// follow sends every retained event after since until ctx ends, using stale reads and failing over between
// nodes.
func follow(ctx context.Context, nodes []*httpclient.Client, since uint64, to chan<- sup.Event) {
	for asked := 0; ctx.Err() == nil; {
		p, err := look(ctx, nodes[asked%len(nodes)], since)
		if gap, ok := errors.AsType[*httpclient.Problem](err); ok && gap.Code == string(sup.CodeEventsCompacted) && gap.Bound > since {
			since = gap.Bound - 1
			continue
		}
		if err != nil {
			asked++
		}
		for _, e := range p.Events {
			select {
			case to <- e:
				since = e.ID
			case <-ctx.Done():
				return
			}
		}
		poll.Sleep(ctx, lookEvery)
	}
}

// before returns the ID of the last event before a time, or 0.
func before(ctx context.Context, node *httpclient.Client, t time.Time) (uint64, error) {
	since := uint64(0)
	for {
		var p page
		err := node.Get(ctx, &p, url.Values{"since": {strconv.FormatUint(since, 10)}}, "v1", "events")
		if refused := (*httpclient.Problem)(nil); errors.As(err, &refused) &&
			refused.Code == string(sup.CodeEventsCompacted) && refused.Bound > since {
			since = refused.Bound - 1
			continue
		}
		if err != nil {
			return 0, fmt.Errorf("find the first new event: %w", err)
		}
		for _, e := range p.Events {
			if !e.Time.Before(t) {
				return since, nil
			}
			since = e.ID
		}
		if since >= p.LastID {
			return since, nil
		}
	}
}

func look(ctx context.Context, node *httpclient.Client, since uint64) (page, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	var p page
	err := node.Get(ctx, &p, url.Values{"since": {strconv.FormatUint(since, 10)}, "consistency": {"stale"}}, "v1", "events")
	return p, err
}
