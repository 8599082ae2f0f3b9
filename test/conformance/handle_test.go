package conformance

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
)

// Among other things, this covers actors that passivate (S63).
func TestHandles(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, from := range f.origins[1:] {
		t.Run("methods/"+from.name, func(t *testing.T) { f.checkMethods(t, from) })
		t.Run("on demand/"+from.name, func(t *testing.T) { f.checkOnDemand(t, from) })
	}
	t.Run("concurrent", f.checkConcurrentActivation)
	t.Run("mass stop", f.checkMassStop)
}

// checkMassStop has more actors checkpoint at once than the leader accepts requests.
func (f *fixture) checkMassStop(t *testing.T) {
	n, spec := f.Node("a1"), probe("w")
	spec.Count, spec.Selector = new(1000), sup.OnNode("a1")
	h := must(sup.Start(f.ctx, n, sup.Options{Name: "many", StopOrder: sup.StopTogether, Children: []sup.ChildSpec{spec}}))(t)
	children := must(h.Children(f.ctx))(t)
	ok(t, h.Stop(f.ctx, ""))
	for _, c := range children {
		if failures := f.handled(c.Ref); failures != nil {
			t.Fatalf("%s: %s", c.ID, failures)
		}
	}
}

func (f *fixture) checkMethods(t *testing.T, from origin) {
	ctx, name := f.ctx, sup.Name(from.name)
	ok(t, from.WaitReady(ctx, 4))
	since := must(from.LastEvent(ctx))(t)
	equal(t, as[*sup.SupervisorNotFoundError](t, errOf(sup.Find(ctx, from.api, name))).Supervisor, name)
	o := sup.Options{Name: name, Intensity: &sup.Intensity{MaxRestarts: 5}, Children: []sup.ChildSpec{
		{ID: "w", Behavior: "probe", Count: new(2), Backoff: &sup.Backoff{}},
	}}
	h := must(sup.Start(ctx, from.api, o))(t)
	as[*sup.DuplicateSupervisorError](t, errOf(sup.Start(ctx, from.api, o)))

	keyed := client.WithIdempotencyKey(ctx, from.name)
	a := must(h.StartChild(keyed, probe("a")))(t)
	equal(t, must(h.StartChild(keyed, probe("a")))(t) == a, true)
	start := func(spec sup.ChildSpec) error { return errOf(h.StartChild(ctx, spec)) }
	equal(t, *as[*sup.DuplicateChildError](t, start(probe("a"))), sup.DuplicateChildError{Supervisor: name, Child: "a"})
	equal(t, *as[*sup.ChildNotFoundError](t, h.TerminateChild(ctx, "b")), sup.ChildNotFoundError{Supervisor: name, Child: "b"})
	equal(t, as[*sup.InvalidSpecError](t, start(probe("a b"))).Errors[0].Location, "id")
	equal(t, as[*sup.BehaviorNotFoundError](t, start(sup.ChildSpec{ID: "b", Behavior: "other"})).Behavior, "other")
	equal(t, len(as[*sup.NoAvailableNodeError](t, start(sup.ChildSpec{ID: "b", Behavior: "probe", Require: map[string]string{"a": "b"}})).Reasons), 4)
	equal(t, as[*sup.WrongStrategyError](t, errOf(h.StartChildArgs(ctx))).Strategy, sup.OneForOne)
	as[*sup.ChildNotFoundError](t, h.SignalChild(ctx, "b", "SIGHUP"))

	ok(t, from.PutName(ctx, from.name, a))
	equal(t, must(from.Named(ctx, from.name))(t) == a, true)
	ok(t, from.DeleteName(ctx, from.name))
	ok(t, h.StopChild(client.AtOnce(ctx), "a"))
	equal(t, must(h.Child(ctx, "a"))(t).LastExit.Reason, sup.ExitKilled)
	equal(t, must(h.CountChildren(ctx))(t), sup.Counts{Specs: 3, Active: 2, Workers: 3})
	ok(t, from.PutCheckpoint(ctx, a, []byte("7")))
	equal(t, must(add.Call(ctx, must(h.RestartChild(ctx, "a"))(t), 0))(t), 7)

	export := must(h.Export(ctx, 1))(t)
	equal(t, len(must(h.ApplyIfMatch(ctx, export.Manifest, export.ETag))(t)), 1)
	as[*sup.ETagMismatchError](t, errOf(h.ApplyIfMatch(ctx, export.Manifest, export.ETag)))
	must(h.Apply(ctx, sup.Options{}))(t)
	must(h.Rollback(ctx, 1))(t)
	equal(t, len(must(h.History(ctx))(t)) >= 3, true)
	equal(t, len(must(h.Children(ctx))(t)), 2)

	equal(t, len(must(h.Scale(ctx, "w", 3))(t)), 1)
	equal(t, must(h.RollingRestart(ctx, sup.RestartOptions{}))(t).Status, sup.RolloutSucceeded)
	equal(t, len(must(h.Schedules(ctx))(t)), 0)
	as[*sup.ChildNotFoundError](t, errOf(h.Schedule(ctx, "b")))
	as[*sup.ChildNotFoundError](t, errOf(h.ControlSchedule(ctx, "b", "pause")))

	ok(t, h.Stop(ctx, "done"))
	equal(t, as[*sup.SupervisorStoppedError](t, start(probe("a"))).Reason, "done")
	ok(t, h.Purge(ctx))
	equal(t, must(h.IsRunning(ctx))(t), false)

	errDone := errors.New("done")
	is(t, from.Follow(ctx, since, func(e sup.Event) error {
		if since++; e.ID != since {
			return fmt.Errorf("got event %d, want %d", e.ID, since)
		}
		if e.Type == sup.EventSupervisorStopped && e.Supervisor == name {
			return errDone
		}
		return nil
	}), errDone)
	as[*sup.EventsCompactedError](t, from.Follow(ctx, 1<<40, func(sup.Event) error { return errDone }))
}

func TestNodeAndActorsLogToSlog(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	var out strings.Builder
	c := supnodetest.Start(t, 1,
		supnodetest.Config(func(c *node.Config) { c.Slog = slog.New(slog.NewTextHandler(&out, nil)) }),
		supnodetest.Behaviors(actor.New("probe", func(c *actor.Context, _ none) (none, error) {
			c.Logger().Info("hello")
			return none{}, nil
		})))
	must(sup.Start(t.Context(), c.Node("n1"), sup.Options{Name: "app", Children: []sup.ChildSpec{probe("a")}}))(t)
	c.Kill("n1")
	for _, want := range []string{"component=raft node=n1", "msg=hello node=n1 supervisor=app child=a incarnation="} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in the log:\n%s", want, &out)
		}
	}
}

func keyed(name string) sup.Options {
	return sup.Options{
		Name: sup.Name("keys-" + name), Strategy: sup.SimpleOneForOne, Selector: sup.RoundRobin,
		Intensity:     &sup.Intensity{MaxRestarts: 1, Within: sup.Of(time.Hour)},
		ChildTemplate: &sup.ChildSpec{Behavior: "probe", ShutdownTimeout: new(sup.Of(time.Minute))},
	}
}

func (f *fixture) awaitPassive(t *testing.T, h *sup.Handle, id sup.ChildID) {
	t.Helper()
	await.Nil(t, "passivation", func() error {
		if c, err := h.Child(f.ctx, id); err != nil || c.Status != sup.StatusPassive {
			return fmt.Errorf("status %s, error %v", c.Status, err)
		}
		return nil
	})
}

func (f *fixture) checkOnDemand(t *testing.T, from origin) {
	ctx, o := f.ctx, keyed(from.name)
	h := must(sup.Ensure(ctx, from.api, o))(t)
	as[*sup.InvalidSpecError](t, errOf(h.GetOrStart(ctx, "a b")))
	as[*sup.InvalidSpecError](t, errOf(h.GetOrStart(ctx, "child_9")))
	equal(t, as[*sup.InitFailedError](t, errOf(h.GetOrStart(ctx, "a", args{Fail: true}))).Supervisor, o.Name)

	a := must(h.GetOrStart(ctx, "a", args{Idle: 20 * time.Millisecond}))(t)
	must(add.Call(ctx, a, 5))(t)
	f.awaitPassive(t, h, "a")
	state, _, err := from.Checkpoint(ctx, a)
	equal(t, string(must(state, err)(t)), "5")
	ok(t, record.Cast(ctx, a, 1))
	f.expect(t, a, []string{"1"})

	// A new template leaves passive children alone until they are activated.
	f.awaitPassive(t, h, "a")
	o.ChildTemplate.InitTimeout = new(sup.Of(time.Hour))
	equal(t, slices.ContainsFunc(must(h.Apply(ctx, o))(t), func(c sup.Change) bool { return c.Child == "a" }), false)
	equal(t, must(add.Call(ctx, a, 1))(t), 6)
	equal(t, must(h.Child(ctx, "a"))(t).InitTimeout, sup.Of(time.Hour))

	// They survive a crash loop that stops their supervisor. Only a child without a key can cause one.
	f.awaitPassive(t, h, "a")
	for b := must(h.StartChildArgs(ctx))(t); must(h.IsRunning(ctx))(t); {
		crash.Call(ctx, b, none{})
	}
	must(sup.Ensure(ctx, from.api, o))(t)
	equal(t, must(h.Child(ctx, "a"))(t).Status, sup.StatusPassive)
	equal(t, must(add.Call(ctx, a, 1))(t), 7)

	ok(t, h.StopChild(ctx, "a"))
	is(t, record.Cast(ctx, a, 2), actor.ErrGone)
	as[*sup.NotRunningError](t, errOf(h.GetOrStart(ctx, "a")))
	ok(t, h.TerminateChild(ctx, "a"))
	equal(t, must(add.Call(ctx, must(h.GetOrStart(ctx, "a"))(t), 0))(t), 0)
	f.checkCreationByMessage(t, from, h)
}

func (f *fixture) checkCreationByMessage(t *testing.T, from origin, h *sup.Handle) {
	ctx, ref := f.ctx, func(id sup.ChildID) actor.Ref { return from.Ref(h.Name(), id) }
	once := node.WithIdempotencyKey(ctx, "create-"+from.name)
	for range 2 { // neither way of creating a key spends the idempotency key
		must(h.GetOrStart(once, "other"))(t)
		equal(t, must(add.Call(once, ref("called").OrStart(), 5))(t), 5)
	}
	ok(t, record.Cast(ctx, ref("cast").OrStart(), 1))
	f.expect(t, ref("cast"), []string{"1"})
	must(pass.Call(ctx, ref("other"), ref("durable").OrStart()))(t)
	f.expect(t, ref("durable"), []string{"9"})
	as[*sup.InvalidSpecError](t, errOf(add.Call(ctx, ref("child_99").OrStart(), 1)))
	ok(t, h.StopChild(ctx, "cast"))
	as[*sup.NotRunningError](t, record.Cast(ctx, ref("cast").OrStart(), 2))

	equal(t, must(remove.Call(ctx, ref("called"), none{}))(t), 5)
	is(t, errOf(add.Call(ctx, ref("called"), 1)), actor.ErrGone)

	// Every acknowledged addition is in the sum of exactly one of the key's lives.
	const additions = 20
	key, done, total := ref("called").OrStart(), make(chan error, 1), 0
	go func() {
		var err error
		for i := 0; i < additions && err == nil; i++ {
			_, err = add.Call(ctx, key, 1)
		}
		done <- err
	}()
	for i := 0; i < 10 && len(done) == 0; i++ {
		total += must(remove.Call(ctx, key, none{}))(t)
	}
	ok(t, <-done)
	equal(t, total+must(remove.Call(ctx, key, none{}))(t), additions)
}

// checkConcurrentActivation has all origins create one key and race its passivation.
func (f *fixture) checkConcurrentActivation(t *testing.T) {
	const rounds = 30
	var all sync.WaitGroup
	for n, from := range f.origins {
		all.Go(func() {
			t.Run(from.name, func(t *testing.T) {
				h := must(sup.Ensure(f.ctx, from.api, keyed("shared")))(t)
				ref := must(h.GetOrStart(f.ctx, "key", args{Idle: 2 * time.Millisecond}))(t)
				for i := range rounds {
					ok(t, record.Cast(f.ctx, ref, n*rounds+i))
					must(add.Call(f.ctx, ref, 1))(t)
					time.Sleep(time.Duration(i%10) * time.Millisecond) // hit every stage of a passivation
				}
			})
		})
	}
	all.Wait()
	ref := f.Node(home).Ref("keys-shared", "key")
	equal(t, must(add.Call(f.ctx, ref, 0))(t), rounds*len(f.origins))
	equal(t, len(f.handled(ref)), rounds*len(f.origins))
}
