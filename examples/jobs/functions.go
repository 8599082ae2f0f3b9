package main

import (
	"context"
	"time"

	"github.com/supnode/supnode/actor"
)

// Order n belongs to partition n % partitions.
const partitions = 6

const (
	importInterval = 100 * time.Millisecond
	pollInterval   = 50 * time.Millisecond
	workTime       = 500 * time.Millisecond // of one order or report
)

type consumerArgs struct{ Partition int }

// consume ships the orders of one partition in sequence.
func (s store) consume(ctx context.Context, args consumerArgs) error {
	c := actor.From(ctx)
	next := args.Partition
	c.Restored(&next)
	for sleep(ctx, pollInterval) == nil { // a stop ends the loop between two jobs
		found, err := s.has(next)
		if err != nil {
			return err
		}
		if !found {
			continue
		}
		if err := s.ship(actor.UntilKilled(ctx), next); err != nil {
			return err
		}
		next += partitions
		if err := c.Checkpoint(next); err != nil {
			return err
		}
	}
	return nil
}

// ship stands in for a job that should not be interrupted.
func (s store) ship(ctx context.Context, order int) error {
	if err := s.record("shipping", order); err != nil {
		return err
	}
	if err := sleep(ctx, workTime); err != nil {
		return err
	}
	return s.record("shipped", order)
}

// importOrders numbers the orders, so only one copy of it may run.
func (s store) importOrders(ctx context.Context, _ struct{}) error {
	c := actor.From(ctx)
	var next int
	c.Restored(&next)
	for sleep(ctx, importInterval) == nil {
		if err := s.add(next); err != nil {
			return err
		}
		next++
		if err := c.Checkpoint(next); err != nil {
			return err
		}
	}
	return nil
}

// report covers the period since the last successful run.
func (s store) report(ctx context.Context, _ struct{}) error {
	c := actor.From(ctx)
	var from time.Time
	c.Restored(&from) // saved by the previous run
	until := c.ScheduledAt()
	if err := s.writeReport(ctx, from, until); err != nil {
		return err
	}
	return c.Checkpoint(until)
}

func (s store) writeReport(ctx context.Context, from, until time.Time) error {
	if err := s.record("reporting", until.Format(time.RFC3339)); err != nil {
		return err
	}
	if err := sleep(ctx, workTime); err != nil {
		return err
	}
	return s.record("reported", from.Format(time.RFC3339)+"/"+until.Format(time.RFC3339))
}

// notifier returns a behavior that stands in for sending notifications through a channel.
func notifier(channel string) actor.Behavior {
	return actor.Func(channel, func(ctx context.Context, _ struct{}) error {
		for sleep(ctx, time.Minute) == nil {
			actor.From(ctx).Logger().Info("notified the customers", "channel", channel)
		}
		return nil
	})
}

// sleep waits for d or the end of ctx, and returns the error of ctx.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}
