package supnodetest_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/expect"
)

func TestEverySubscriptionOfAnAgentGetsItsEvents(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		const subscriptions = 10 * backend.MaxWatchers
		c := supnodetest.Start(t, 3, supnodetest.Agents(1))
		n := c.Node("a1")
		var told atomic.Int64
		for range subscriptions {
			defer n.OnLifecycleEvent(func(e supervisor.Event) {
				if e.Type == supervisor.EventSupervisorStarted {
					told.Add(1)
				}
			})()
		}
		for i, name := range []supervisor.Name{"a", "b"} {
			time.Sleep(time.Second)
			_, err := supervisor.Start(t.Context(), n, supervisor.Options{Name: name})
			expect.NoError(t, err)
			time.Sleep(100 * time.Millisecond) // less than a retry would take
			if got, want := told.Load(), int64(i+1)*subscriptions; got != want {
				t.Fatalf("the subscribers got %d of %d events", got, want)
			}
		}
	})
}

func TestCallbackMayEndItsOwnSubscription(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := supnodetest.Start(t, 1)
		type subscribe = func(func(supervisor.Event)) (stop func())
		for name, subscribe := range map[supervisor.Name]subscribe{"node": c.Node("n1").OnLifecycleEvent, "client": c.Client().OnLifecycleEvent} {
			stops, calls := make(chan func(), 1), 0
			stop := subscribe(func(supervisor.Event) {
				calls++
				(<-stops)()
			})
			stops <- stop
			_, err := supervisor.Start(t.Context(), c.Node("n1"), supervisor.Options{Name: name})
			expect.NoError(t, err)
			c.Wait("the callback", func() bool { return len(stops) == 0 })
			stop() // it waits for the callback
			if calls != 1 {
				t.Errorf("the callback of the %s ran %d times, want 1", name, calls)
			}
		}
	})
}
