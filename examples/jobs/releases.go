package main

import (
	"context"
	"fmt"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/supervisor"
)

// release is what one version of the program registers and deploys. A real program has only its current one.
type release struct {
	behaviors []actor.Behavior
	options   supervisor.Options
}

// oldConsumerArgs are the arguments that release 1 stores. It never uses Batch.
type oldConsumerArgs struct{ Partition, Batch int }

// releases returns three versions, which rename the consumer, drop one of its arguments and replace fax
// with email. Release 2 can run both the old and the new options.
func releases(s store) map[string]release {
	importer, report := actor.Func("importer", s.importOrders), actor.Func("report", s.report)
	fax, email := notifier("fax"), notifier("email")
	shipper := actor.Func("shipper", s.consume)
	consumer := actor.Func("consumer", func(ctx context.Context, old oldConsumerArgs) error {
		return s.consume(ctx, consumerArgs{Partition: old.Partition})
	})
	before := newOptions("consumer", "fax", func(p int) any { return oldConsumerArgs{Partition: p, Batch: 1} })
	after := newOptions("shipper", "email", func(p int) any { return consumerArgs{Partition: p} })
	return map[string]release{
		"1": {[]actor.Behavior{importer, report, consumer, fax}, before},
		"2": {[]actor.Behavior{importer, report, consumer, fax, shipper, email}, after},
		"3": {[]actor.Behavior{importer, report, shipper, email}, after},
	}
}

// newOptions returns the supervisor for the named behaviors of the consumers and the notifier.
func newOptions(consumer, channel string, args func(partition int) any) supervisor.Options {
	monitored := &supervisor.Update{Monitor: new(supervisor.Of(3 * time.Second))}
	nightly := &supervisor.Schedule{Cron: "30 2 * * *", Timeout: supervisor.Of(time.Hour)}
	o := supervisor.Options{
		Name:      "jobs",
		Selector:  supervisor.LeastLoaded,
		StopOrder: supervisor.StopTogether, // no consumer begins a job while the others finish theirs
		Intensity: &supervisor.Intensity{MaxRestarts: 3, Within: supervisor.Of(10 * time.Second), Exceeded: supervisor.ExceededWait},
		Children: []supervisor.ChildSpec{
			{ID: "report", Behavior: "report", Schedule: nightly},
			{ID: "importer", Behavior: "importer", Update: monitored},
			{ID: supervisor.ChildID(channel), Behavior: channel, Update: monitored},
		},
	}
	for partition := range partitions {
		o.Children = append(o.Children, supervisor.ChildSpec{
			ID:              supervisor.ChildID(fmt.Sprint("partition-", partition)),
			Behavior:        consumer,
			Args:            supervisor.Args(args(partition)),
			ShutdownTimeout: new(supervisor.Of(10 * time.Second)), // longer than any job
			Update:          monitored,
		})
	}
	return o
}
