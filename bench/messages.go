package main

import (
	"context"
	"time"

	"github.com/supnode/supnode/bench/actors"
)

// messageLoad is one kind of traffic and the reference that it alternates with.
type messageLoad struct {
	metric, reference *metric
	senders           int
	casts             bool
	protoactor        string // the kind of traffic in protoactor-go; if empty, the reference is a channel or TCP
}

func (c *actorCluster) localMessages(ctx context.Context) error {
	return c.messages(ctx, c.server(follower), "", []messageLoad{
		{localCast, protoCast, 1, true, "cast"},
		{localCast8, protoCast8, 8, true, "casts"},
		{localCall, channelCall, 1, false, ""},
	})
}

func (c *actorCluster) remoteMessages(ctx context.Context) error {
	addr, err := c.Listen(ctx, c.server(otherFollower))
	if err != nil {
		return err
	}
	return c.messages(ctx, c.server(otherFollower), addr, []messageLoad{
		{remoteCall, tcpCall, 1, false, ""},
		{remoteCall64, protoCall64, 64, false, "far calls"},
		{remoteCast, tcpCast, 1, true, ""},
	})
}

// messages sends from a follower to actors on node to. Short rounds alternate with the reference,
// so that background load affects both alike. The release alternates too, because the reference
// leaves garbage and cold caches behind.
func (c *actorCluster) messages(ctx context.Context, to int, tcpAddr string, loads []messageLoad) error {
	pool := c.newPool(64, to)
	if err := c.start(ctx, pool); err != nil {
		return err
	}
	for _, load := range loads {
		bare := actors.Traffic{Senders: load.senders, Casts: load.casts, For: 100 * time.Millisecond, Bare: tcpAddr}
		traffic := bare
		traffic.Pool = pool
		for range 3 {
			each, err := c.timePerMessage(ctx, traffic)
			if err != nil {
				return err
			}
			c.time(load.metric, each)
			if load.protoactor != "" {
				each, err = c.bench.protoactor.each(load.protoactor)
			} else {
				each, err = c.timePerMessage(ctx, bare)
			}
			if err != nil {
				return err
			}
			if each > 0 && c.version == c.bench.current {
				c.time(load.reference, each)
			}
		}
	}
	return nil
}

// timePerMessage returns the median latency of a single caller, or else the inverse of the rate.
func (c *actorCluster) timePerMessage(ctx context.Context, t actors.Traffic) (time.Duration, error) {
	result, err := c.Traffic(ctx, c.server(follower), t)
	if len(result.Took) > 0 {
		return time.Duration(result.Median()), err
	}
	return result.Each(), err
}
