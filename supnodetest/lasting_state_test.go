package supnodetest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/expect"
)

type meter struct {
	Total   int
	address string
}

var (
	record    = actor.DefineCall[int, int]("meter.record")
	addressOf = actor.DefineCall[struct{}, string]("meter.address")
)

// meters save their total in each handler and in Terminate. Their init fails while unreachable is set.
func meters(unreachable *atomic.Bool) actor.Behavior {
	b := actor.New("meter", func(c *actor.Context, address string) (*meter, error) {
		m := &meter{address: address}
		if c.Restored(m); unreachable.Load() {
			return nil, errors.New("connection refused")
		}
		return m, nil
	})
	actor.OnCall(b, record, func(c *actor.Context, m *meter, n int) (int, error) { m.Total += n; return m.Total, c.Checkpoint(m) })
	actor.OnCall(b, addressOf, func(_ *actor.Context, m *meter, _ struct{}) (string, error) { return m.address, nil })
	actor.OnTerminate(b, func(c *actor.Context, m *meter, _ actor.Reason) { _ = c.Checkpoint(m) }) // it may be fenced
	return b
}

// withMeters runs a test in a cluster whose key meters/pump has recorded 100.
func withMeters(t *testing.T, servers int, test func(*testing.T, *supnodetest.Cluster, *supervisor.Handle, *atomic.Bool)) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		var unreachable atomic.Bool
		c := supnodetest.Start(t, servers, supnodetest.Behaviors(meters(&unreachable)))
		h, err := supervisor.Start(t.Context(), c.Client(), supervisor.Options{
			Name: "meters", Strategy: supervisor.SimpleOneForOne, ChildTemplate: &supervisor.ChildSpec{Behavior: "meter"},
		})
		expect.NoError(t, err)
		_, err = record.Call(t.Context(), c.Node("n1").Ref("meters", "pump").OrStart(), 100)
		expect.NoError(t, err)
		test(t, c, h, &unreachable)
	})
}

func wantTotal(t *testing.T, c *supnodetest.Cluster, want int) {
	t.Helper()
	if got, err := record.Call(t.Context(), c.Node("n1").Ref("meters", "pump"), 0); got != want || err != nil {
		t.Errorf("the total is %d, %v; want %d", got, err, want)
	}
}

func TestPutCheckpointIsNotUndoneByTheRunningActor(t *testing.T) {
	withMeters(t, 1, func(t *testing.T, c *supnodetest.Cluster, _ *supervisor.Handle, _ *atomic.Bool) {
		n := c.Node("n1")
		for want, state := range map[int][]byte{7: []byte(`{"Total":7}`), 0: nil} {
			expect.NoError(t, n.PutCheckpoint(t.Context(), n.Ref("meters", "pump"), state))
			time.Sleep(time.Second)
			wantTotal(t, c, want)
		}
	})
}

func TestGetOrStartGivesItsArgumentToAKeyWithoutAny(t *testing.T) {
	withMeters(t, 3, func(t *testing.T, c *supnodetest.Cluster, h *supervisor.Handle, _ *atomic.Bool) {
		if _, err := h.GetOrStart(t.Context(), "pump", 502); err == nil {
			t.Error("GetOrStart succeeded with an argument of the wrong type")
		}
		for _, address := range []string{"10.0.0.7", "ignored"} {
			pump, err := h.GetOrStart(t.Context(), "pump", address)
			expect.NoError(t, err)
			if got, err := addressOf.Call(t.Context(), pump, struct{}{}); got != "10.0.0.7" {
				t.Errorf("after GetOrStart(%q), the address is %q, %v; want the first", address, got, err)
			}
		}
		wantTotal(t, c, 100)
	})
}

func TestKeyIsOneProblemUntilItsInitSucceeds(t *testing.T) {
	withMeters(t, 1, func(t *testing.T, c *supnodetest.Cluster, h *supervisor.Handle, unreachable *atomic.Bool) {
		n := c.Node("n1")
		_, err := h.GetOrStart(t.Context(), "valve")
		expect.NoError(t, err)
		unreachable.Store(true)
		for _, id := range []supervisor.ChildID{"pump", "valve"} {
			_, _ = h.RestartChild(t.Context(), id) // it reports the first failure
		}
		time.Sleep(20 * time.Minute)
		if problems, err := n.Problems(t.Context()); len(problems) != 1 {
			t.Errorf("Problems() = %+v, %v; want one", problems, err)
		}
		if _, err := record.Call(t.Context(), n.Ref("meters", "valve"), 0); err == nil || !strings.Contains(err.Error(), "connection refused") {
			t.Errorf("a call during the outage returned %v, want the error of init", err)
		}
		unreachable.Store(false)
		time.Sleep(6 * time.Minute)
		if count, err := h.CountChildren(t.Context()); count.Active != 2 {
			t.Errorf("CountChildren() = %+v, %v; want 2 active", count, err)
		}
		wantTotal(t, c, 100)
	})
}

func TestReleaseThatCannotReadTheStateIsAProblem(t *testing.T) {
	withMeters(t, 3, func(t *testing.T, c *supnodetest.Cluster, h *supervisor.Handle, _ *atomic.Bool) {
		expect.NoError(t, c.Node("n1").Leave(context.Background()))
		c.Change("n1", func(config *node.Config) {
			config.Behaviors = actor.NewRegistry()
			config.Behaviors.Register(actor.New("meter", func(c *actor.Context, _ string) (bool, error) {
				return c.Restored(new(struct{ Renamed int })), nil
			}))
		})
		c.Join("n1")
		h, err := supervisor.Find(t.Context(), c.Node("n1"), h.Name())
		expect.NoError(t, err)
		c.Wait("the problem", func() bool {
			_, _ = h.RestartChild(t.Context(), "pump") // it prefers n1, its home
			problems, _ := c.Node("n2").Problems(t.Context())
			return len(problems) == 1 && problems[0].Kind == "unreadable_state"
		})
		wantTotal(t, c, 100)
	})
}

func TestIntensityOfZeroMustBeExplicit(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := supnodetest.Start(t, 1)
		for name, at := range map[supervisor.Name]supervisor.Cluster{"node": c.Node("n1"), "client": c.Client()} {
			sub := &supervisor.Spec{Intensity: &supervisor.Intensity{Within: supervisor.Of(time.Minute)}}
			o := supervisor.Options{
				Name: name, Intensity: &supervisor.Intensity{Exceeded: supervisor.ExceededWait},
				Children: []supervisor.ChildSpec{{ID: "sub", Supervisor: sub}},
			}
			if _, err := supervisor.Start(t.Context(), at, o); !errors.As(err, new(*supervisor.InvalidSpecError)) {
				t.Errorf("Start through the %s without MaxRestarts = %v, want an invalid spec", name, err)
			}
			sub.Intensity = supervisor.NoRestarts
			h, err := supervisor.Start(t.Context(), at, o)
			expect.NoError(t, err)
			export, err := h.Export(t.Context(), 0)
			expect.NoError(t, err)
			if m := export.Manifest; m.Intensity.MaxRestarts != 3 || m.Children[0].Supervisor.Intensity.MaxRestarts != 0 {
				t.Errorf("the %s exports the intensities %+v and %+v, want 3 and 0 restarts", name, m.Intensity, m.Children[0].Supervisor.Intensity)
			}
			if changes, err := h.Apply(t.Context(), export.Manifest); len(changes) > 0 || err != nil {
				t.Errorf("applying the export of the %s = %v, %v; want no change", name, changes, err)
			}
		}
	})
}

func TestColdStartDoesNotWaitForRetiredNodes(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := supnodetest.Start(t, 1, supnodetest.Agents(1), supnodetest.Behaviors(meters(new(atomic.Bool))),
			supnodetest.Config(func(c *node.Config) { c.LeaseTTL = 10 * time.Second }))
		_, err := supervisor.Start(t.Context(), c.Node("n1"), supervisor.Options{
			Name: "meters", Children: []supervisor.ChildSpec{{ID: "pump", Behavior: "meter"}},
		})
		expect.NoError(t, err)
		expect.NoError(t, c.Node("a1").Leave(t.Context()))
		time.Sleep(2 * time.Minute)
		expect.NoError(t, c.Node("n1").Leave(t.Context()))
		c.Join("n1")
		wantTotal(t, c, 0) // the call times out long before the lease ends
	})
}
