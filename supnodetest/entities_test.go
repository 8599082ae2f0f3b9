package supnodetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/entity"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/machine"
)

var (
	tallyAdd    = actor.DefineCall[int, int]("tally.add")
	tallyRemind = actor.DefineCall[time.Duration, int]("tally.remind") // sets an alarm that adds 1
	tallyPost   = actor.DefineCast[int]("tally.post")
	tallyRelay  = actor.DefineCast[string]("tally.relay") // adds 1 to another key, and leaves its own empty
	tallyRetry  = actor.DefineCast[int]("tally.retry")    // panics before that attempt, and then adds its number
)

func newTallies(idle time.Duration) *entity.Kind[int] {
	k := entity.New[int]("tallies")
	k.IdleTimeout = idle
	k.OnCall(tallyAdd, func(tx *entity.Tx[int], by int) (int, error) { tx.State += by; return tx.State, nil })
	k.OnCall(tallyRemind, func(tx *entity.Tx[int], after time.Duration) (int, error) {
		tx.SetAlarm("remind", tx.Now().Add(after), tallyPost.With(1))
		return tx.State, nil
	})
	k.OnCast(tallyPost, func(tx *entity.Tx[int], by int) error { tx.State += by; return nil })
	k.OnCast(tallyRelay, func(tx *entity.Tx[int], to string) error { tx.Send(k.Ref(tx, to), tallyPost.With(1)); return nil })
	k.OnCast(tallyRetry, func(tx *entity.Tx[int], attempt int) error {
		if tx.State += tx.Attempt(); tx.Attempt() < attempt {
			panic("a secret bug")
		}
		return nil
	})
	return k
}

func awaitTally(t *testing.T, c *supnodetest.Cluster, key actor.Ref, want int) {
	t.Helper()
	c.Wait(fmt.Sprint(key, " reaches ", want), func() bool { got, _ := tallyAdd.Call(t.Context(), key, 0); return got == want })
}

func TestOnlyEmptyIdleKeysAreDeleted(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		tallies := newTallies(time.Second)
		c := supnodetest.Start(t, 1, supnodetest.Behaviors(tallies))
		ctx, n := timeoutContext(t), c.Node("n1")
		keys, err := tallies.Ensure(ctx, n)
		check(t, err)
		fixed, err := supervisor.Ensure(ctx, n, supervisor.Options{
			Name: "app", Children: []supervisor.ChildSpec{{ID: "a", Behavior: "tallies"}},
		})
		check(t, err)
		for key, changes := range map[string][]int{"read": {0}, "cleared": {1, -1}, "kept": {1}} {
			for _, by := range changes {
				check(t, errorOf(tallyAdd.Call(ctx, tallies.Ref(n, key), by)))
			}
		}
		check(t, errorOf(tallyRemind.Call(ctx, tallies.Ref(n, "waiting"), time.Hour)))
		time.Sleep(5 * time.Second)
		var got []string
		for _, h := range []*supervisor.Handle{fixed, keys} {
			children, err := h.Children(ctx)
			check(t, err)
			for _, child := range children {
				got = append(got, fmt.Sprint(child.ID, " ", child.Status))
			}
		}
		if want := []string{"a running", "kept passive", "waiting passive"}; !slices.Equal(got, want) {
			t.Errorf("the idle children are %q, want %q", got, want)
		}
		c.Advance(time.Hour)
		awaitTally(t, c, tallies.Ref(n, "waiting"), 1)
	})
}

func TestMessagesThatRaceADeletionArrive(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		const idle, rounds = 20 * time.Millisecond, 24
		tallies := newTallies(idle)
		c := supnodetest.Start(t, 1, supnodetest.Agents(1), supnodetest.Behaviors(tallies))
		ctx, n := timeoutContext(t), c.Node("n1")
		check(t, errorOf(tallies.Ensure(ctx, n)))
		var senders sync.WaitGroup
		for name, send := range map[string]func(actor.Ref) error{
			"call":    func(to actor.Ref) error { return errorOf(tallyAdd.Call(ctx, to, 0)) },
			"cast":    func(to actor.Ref) error { return tallyRelay.Cast(ctx, to, "sum") },
			"durable": func(to actor.Ref) error { return entity.Send(ctx, to, tallyRelay.With("sum")) },
		} {
			for _, from := range []*node.Node{n, c.Node("a1")} {
				senders.Go(func() {
					for i := range rounds {
						if err := send(tallies.Ref(from, name+" from "+string(from.Name()))); err != nil {
							t.Errorf("%s %d from %s: %v", name, i, from.Name(), err)
						}
						time.Sleep(idle + time.Duration(i)*time.Millisecond/2)
					}
				})
			}
		}
		senders.Wait()
		awaitTally(t, c, tallies.Ref(n, "sum"), 4*rounds)
	})
}

func TestDurableMessageSeesItsAttemptAndPanicsAreReported(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		tallies := newTallies(time.Minute)
		c := supnodetest.Start(t, 1, supnodetest.Behaviors(tallies))
		ctx, cl := timeoutContext(t), c.Client()
		check(t, errorOf(tallies.Ensure(ctx, cl)))
		key := tallies.Ref(cl, "ann@example.com")
		check(t, entity.Send(ctx, key, tallyRetry.With(3)))
		awaitTally(t, c, key, 3)
		problems, err := c.Node("n1").Problems(ctx)
		check(t, err)
		if text := fmt.Sprint(problems); !strings.Contains(text, "handler_panicked") || strings.Contains(text, "secret") {
			t.Errorf("the problems are %s, want handler_panicked without the value of the panic", text)
		}
	})
}

func TestEntityContinuesFromTheCheckpointAndAlarmOfAnActor(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		earlier := actor.New("tallies", func(*actor.Context, struct{}) (int, error) { return 0, nil })
		actor.OnCast(earlier, tallyPost, func(*actor.Context, int, int) error { return nil })
		actor.OnCall(earlier, tallyRemind, func(c *actor.Context, _ int, after time.Duration) (int, error) {
			return 0, c.CheckpointWith(41, actor.SetAlarm("remind", c.Now().Add(after), tallyPost.With(1)))
		})
		c, tallies := supnodetest.Start(t, 1, supnodetest.Behaviors(earlier)), newTallies(time.Minute)
		ctx := timeoutContext(t)
		check(t, errorOf(tallies.Ensure(ctx, c.Node("n1"))))
		check(t, errorOf(tallyRemind.Call(ctx, c.Node("n1").Ref("tallies", "a").OrStart(), time.Hour)))
		c.Kill("n1")
		c.Change("n1", func(cfg *node.Config) {
			cfg.Behaviors = actor.NewRegistry()
			cfg.Behaviors.Register(tallies)
		})
		c.Join("n1")
		c.Advance(time.Hour)
		awaitTally(t, c, tallies.Ref(c.Node("n1"), "a"), 42)
	})
}

func TestCounterIsLinearizableUnderFaults(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		tallies := newTallies(time.Minute)
		c := supnodetest.Start(t, 3, supnodetest.Agents(1), supnodetest.Behaviors(tallies))
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		from := c.Node("a1")
		keys, err := supervisor.Ensure(ctx, from, supervisor.Options{Name: "tallies", Strategy: supervisor.SimpleOneForOne,
			ChildTemplate: &supervisor.ChildSpec{Behavior: "tallies"}, Selector: supervisor.OnNode("n1")})
		check(t, err)
		var (
			mu               sync.Mutex // guards highest and seen
			highest          int
			seen             = map[int]bool{}
			acked, uncertain atomic.Int64
			callers          sync.WaitGroup
		)
		for i := range 6 {
			callers.Go(func() {
				for by := i % 2; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
					mu.Lock()
					before := highest
					mu.Unlock()
					got, err := tallyAdd.Call(ctx, tallies.Ref(from, "a"), by)
					if unanswered, ok := errors.AsType[*actor.NoAnswerError](err); err != nil {
						if !ok || unanswered.Begun {
							uncertain.Add(int64(by))
						}
						continue
					}
					acked.Add(int64(by))
					mu.Lock()
					if got < before+by || by > 0 && seen[got] {
						t.Errorf("adding %d returned %d, after %d had been returned", by, got, before)
					}
					highest, seen[got] = max(highest, got), seen[got] || by > 0
					mu.Unlock()
				}
			})
		}
		progress := func() {
			target := acked.Load() + 20
			c.Wait("20 more increments", func() bool { return acked.Load() >= target })
		}
		rejoin := func(name supervisor.NodeName) { c.Join(name) }
		for _, fault := range [][2]func(supervisor.NodeName){{c.Kill, rejoin}, {c.CutOff, c.Heal}, {c.Pause, c.Resume}} {
			for _, hitsLeader := range []bool{false, true} {
				progress()
				child, err := keys.Child(ctx, "a")
				check(t, err)
				victim := child.Node
				if hitsLeader || victim == "a1" || victim == "" {
					victim = c.Leader()
				}
				fault[0](victim)
				time.Sleep(8 * time.Second)
				fault[1](victim)
			}
		}
		progress()
		stop()
		callers.Wait()
		got, err := tallyAdd.Call(t.Context(), tallies.Ref(from, "a"), 0)
		if least := int(acked.Load()); got < least || got > least+int(uncertain.Load()) {
			t.Errorf("the count is %d (error %v) after %d acknowledged and %d uncertain increments", got, err, least, uncertain.Load())
		}
	})
}
