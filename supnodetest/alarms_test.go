package supnodetest_test

import (
	"flag"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

var (
	pendingAlarms = flag.Int("alarms.pending", 100_000, "number of passive actors with an alarm in BenchmarkAlarms")
	dueAlarms     = flag.Int("alarms.due", 10_000, "number of those alarms that are due together")
)

// BenchmarkAlarms reports the CPU that three servers use while alarms are pending, and how long a burst
// takes. It fails if a node loses its lease or an alarm does not fire exactly once.
func BenchmarkAlarms(b *testing.B) {
	var fired, failures atomic.Int64
	set, ring := actor.DefineCall[time.Time, bool]("timer.set"), actor.DefineCast[int]("timer.ring")
	timer := actor.New("timer", func(c *actor.Context, _ struct{}) (int, error) { c.PassivateAfter(time.Millisecond); return 0, nil })
	actor.OnCall(timer, set, func(c *actor.Context, _ int, at time.Time) (bool, error) {
		return true, c.SetAlarm("ring", at, ring.With(0))
	})
	actor.OnCast(timer, ring, func(*actor.Context, int, int) error { fired.Add(1); return nil })
	c := supnodetest.Start(b, 3, supnodetest.Behaviors(timer))
	ctx, n := within(b, time.Hour), c.Node(c.Leader())
	defer n.OnNodeDown(func(supervisor.NodeName, string) { failures.Add(1) })()
	h, err := supervisor.Start(ctx, n, supervisor.Options{
		Name: "timers", Strategy: supervisor.SimpleOneForOne, Selector: supervisor.RoundRobin, ChildTemplate: &supervisor.ChildSpec{Behavior: "timer"},
	})
	if err != nil {
		b.Fatal(err)
	}
	setAll := func(count int, at time.Time) {
		const callers = 256
		var all sync.WaitGroup
		for first := range callers {
			all.Go(func() {
				for i := first; i < count && !b.Failed(); i += callers {
					ref, err := h.GetOrStart(ctx, supervisor.ChildID(fmt.Sprint("timer-", i)))
					if err == nil {
						_, err = set.Call(ctx, ref, at)
					}
					if err != nil {
						b.Error(err)
					}
				}
			})
		}
		all.Wait()
		c.Wait("all actors are passive", func() bool { counts, err := h.CountChildren(ctx); return err == nil && counts.Active == 0 })
	}
	idleCPU := func() float64 {
		var before, after syscall.Rusage
		syscall.Getrusage(syscall.RUSAGE_SELF, &before)
		time.Sleep(5 * time.Second)
		syscall.Getrusage(syscall.RUSAGE_SELF, &after)
		return float64(after.Utime.Nano()+after.Stime.Nano()-before.Utime.Nano()-before.Stime.Nano()) / 5e6
	}
	b.ReportMetric(idleCPU(), "empty-cpu-ms/s")
	began := time.Now()
	setAll(*pendingAlarms, began.Add(24*time.Hour))
	perAlarm := time.Since(began) / time.Duration(*pendingAlarms)
	b.ReportMetric(idleCPU(), "pending-cpu-ms/s")
	due := time.Now().Add(2*perAlarm*time.Duration(*dueAlarms) + 2*time.Second)
	setAll(*dueAlarms, due)
	time.Sleep(time.Until(due))
	c.Wait("the alarms fire", func() bool { return fired.Load() >= int64(*dueAlarms) })
	b.ReportMetric(time.Since(due).Seconds(), "burst-s")
	setAll(0, due)
	if fired.Load() != int64(*dueAlarms) || failures.Load() > 0 {
		b.Errorf("%d of %d alarms fired, and %d nodes failed", fired.Load(), *dueAlarms, failures.Load())
	}
}
