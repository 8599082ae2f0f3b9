package conformance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// pair is an origin with a flat or nested child of its own.
type pair struct {
	*fixture
	top              *sup.Handle // its child "x" is the target, or the subtree that contains it
	from             origin
	target           actor.Ref
	monitor, watcher actor.Ref // run on the origin's node

	current         actor.Incarnation
	sum             int
	casts           []string // accepted so far
	downs, observed []string // expected by monitor and watcher
}

func (f *fixture) newPair(t *testing.T, from origin, shape string) *pair {
	name := sup.Name(from.name + "-" + shape)
	x, parent := probe("x"), name
	if shape == "nested" {
		for range 2 {
			x, parent = sup.ChildSpec{ID: "x", Supervisor: &sup.Spec{Children: []sup.ChildSpec{x}}}, parent.Sub("x")
		}
	}
	p := &pair{fixture: f, from: from, target: from.Ref(parent, "x"), monitor: from.Ref(name, "monitor"), watcher: from.Ref(name, "watcher")}
	p.top = must(sup.Ensure(f.ctx, from.api, sup.Options{Name: name, Children: []sup.ChildSpec{
		x,
		{ID: "monitor", Behavior: "probe", Selector: sup.OnNode(from.node)},
		{ID: "watcher", Behavior: "probe", Selector: sup.OnNode(from.node)},
	}}))(t)
	must(watch.Call(f.ctx, p.watcher, p.target))(t)
	return p
}

func TestLocationDoesNotChangeMeaning(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var pairs []*pair
	for _, from := range f.origins {
		pairs = append(pairs, f.newPair(t, from, "flat"), f.newPair(t, from, "nested"))
	}
	phase := func(name string, run func(*testing.T, *pair)) {
		var all sync.WaitGroup
		for _, p := range pairs {
			all.Go(func() { t.Run(name+"/"+string(p.top.Name()), func(t *testing.T) { run(t, p) }) })
		}
		if all.Wait(); t.Failed() {
			t.FailNow()
		}
	}
	phase("start", func(t *testing.T, p *pair) { p.checkNewIncarnation(t, "") })
	phase("temporary", checkTemporaryChildren)
	phase("crash", func(t *testing.T, p *pair) {
		equal(t, as[*actor.PanicError](t, errOf(crash.Call(p.ctx, p.target, none{}))).Value, "boom")
		p.checkNewIncarnation(t, "error panic at crash: boom")
	})
	restart := func(t *testing.T, p *pair) {
		p.sendDuring(t, func() error { return errOf(p.top.RestartChild(p.ctx, "x")) })
		p.cast(t, p.target) // before any call could refresh the route
		p.checkNewIncarnation(t, "shutdown ")
	}
	phase("restart", restart)
	phase("move", func(t *testing.T, p *pair) {
		p.sendDuring(t, func() error { return errOf(p.from.Drain(p.ctx, home)) })
		p.checkNewIncarnation(t, "shutdown ")
	})
	ok(t, f.Node(home).Undrain(f.ctx, home))
	phase("move back", restart)
}

// cast sends the next numbered cast, which must be accepted.
func (p *pair) cast(t *testing.T, to actor.Ref) {
	t.Helper()
	ok(t, p.tryCast(to))
}

func (p *pair) tryCast(to actor.Ref) error {
	err := record.Cast(p.ctx, to, len(p.casts))
	if err == nil {
		p.casts = append(p.casts, fmt.Sprint(len(p.casts)))
	}
	return err
}

// sendDuring sends calls and casts while the target is replaced. Every call must succeed once. A
// cast may be rejected, but checkNewIncarnation verifies that none was accepted and then lost.
func (p *pair) sendDuring(t *testing.T, change func() error) {
	changing, done := context.WithCancel(p.ctx)
	var senders, begun sync.WaitGroup
	keepSending := func(pause time.Duration, send func() bool) {
		begun.Add(1)
		senders.Go(func() {
			sent := send()
			begun.Done()
			for ; sent && changing.Err() == nil; time.Sleep(pause) {
				sent = send()
			}
		})
	}
	keepSending(100*time.Microsecond, func() bool {
		if err := p.tryCast(p.target); err != nil && !errors.Is(err, actor.ErrGone) {
			t.Errorf("cast: %v", err)
			return false
		}
		return true
	})
	keepSending(time.Millisecond, func() bool {
		sum, err := add.Call(p.ctx, p.target, 1)
		if p.sum++; err != nil || sum != p.sum {
			t.Errorf("call %d returned %d, %v", p.sum, sum, err)
			return false
		}
		return true
	})
	begun.Wait() // a quick change could otherwise end before the first message
	err := change()
	done()
	senders.Wait()
	ok(t, err)
}

// checkNewIncarnation runs the suite right after a start. exit is how the previous incarnation ended.
func (p *pair) checkNewIncarnation(t *testing.T, exit string) {
	previous := p.current
	p.current = must(self.Call(p.ctx, p.target, none{}))(t).Incarnation()
	pinned := p.target.PinnedTo(p.current)
	p.cast(t, p.target)
	p.cast(t, pinned)
	equal(t, must(add.Call(p.ctx, pinned, 0))(t), p.sum)
	equal(t, p.handled(p.target), p.casts)
	if previous != 0 {
		is(t, errOf(add.Call(p.ctx, p.target.PinnedTo(previous), 1)), actor.ErrStale)
		is(t, p.tryCast(p.target.PinnedTo(previous)), actor.ErrStale)
		down := fmt.Sprintf("down %d %s", previous, exit)
		p.downs, p.observed = append(p.downs, down), append(p.observed, down)
	}
	p.observed = append(p.observed, fmt.Sprint("up ", p.current))
	p.expect(t, p.monitor, p.downs)
	p.expect(t, p.watcher, p.observed)
	must(monitor.Call(p.ctx, p.monitor, p.target))(t)
	checkValues(t, p)
	checkErrors(t, p)
}

func (f *fixture) expect(t *testing.T, by actor.Ref, want []string) {
	t.Helper()
	await.Nil(t, "notifications", func() error {
		if got := f.handled(by); len(got) < len(want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
	equal(t, f.handled(by), want)
}

func checkErrors(t *testing.T, p *pair) {
	for i, sentinel := range handlerErrors {
		err := as[*actor.HandlerError](t, errOf(fail.Call(p.ctx, p.target, i)))
		is(t, err, sentinel)
		equal(t, []any{err.Key, err}, []any{p.target.Key(), "wrapped: " + sentinel.Error()})
		equal(t, errors.Is(err, errRegistered), sentinel == errRegistered)
	}
	err := errOf(unknown.Call(p.ctx, p.target, none{}))
	is(t, as[*actor.MessageError](t, err), actor.ErrUnhandled)
	equal(t, as[*actor.NoAnswerError](t, err).Begun, false)

	missing := p.from.Ref(sup.KeyOf(p.target.Key()).Supervisor, "missing")
	is(t, errOf(add.Call(p.ctx, missing, 1)), actor.ErrGone)
	is(t, record.Cast(p.ctx, missing, 1), actor.ErrGone)

	is(t, p.callUnanswered(), actor.ErrTimeout)

	must(relay.Call(p.ctx, p.monitor, []actor.Ref{p.target, p.watcher}))(t)
	is(t, errOf(relay.Call(p.ctx, p.monitor, []actor.Ref{p.target, p.watcher, p.monitor})), actor.ErrDeadlock)
}

// callUnanswered returns the error of a call that gets no reply. On a busy machine, a short deadline can pass before
// a client has sent the message. The client then says so, and the call is repeated with more time.
func (p *pair) callUnanswered() error {
	for limit := 20 * time.Millisecond; ; limit *= 2 {
		brief, cancel := context.WithTimeout(p.ctx, limit)
		_, err := ignore.Call(brief, p.target, none{})
		cancel()
		if err == nil || !strings.HasPrefix(err.Error(), "the message was not sent") || p.ctx.Err() != nil {
			return err
		}
	}
}

// checkTemporaryChildren covers children whose record disappears when they exit.
func checkTemporaryChildren(t *testing.T, p *pair) {
	parent := must(sup.Find(p.ctx, p.from.api, sup.KeyOf(p.target.Key()).Supervisor))(t)
	spec := probe("job")
	spec.Restart = sup.Temporary
	for exit, end := range map[string]actor.CallMessage[none, none]{"normal ": quit, "error panic at crash: boom": crash} {
		spec.ID += "-"
		job := must(parent.StartChild(p.ctx, spec))(t)
		inc := must(self.Call(p.ctx, job, none{}))(t).Incarnation()
		must(monitor.Call(p.ctx, p.monitor, job))(t)
		end.Call(p.ctx, job, none{})
		p.downs = append(p.downs, fmt.Sprintf("down %d %s", inc, exit))
		p.expect(t, p.monitor, p.downs)
	}
	must(monitor.Call(p.ctx, p.monitor, actor.RefTo("missing", "child")))(t)
	p.downs = append(p.downs, "down 0 gone ")
	p.expect(t, p.monitor, p.downs)

	spec.ID, spec.Args = "caller", sup.Args(args{Call: p.monitor})
	if err := errOf(parent.StartChild(p.ctx, spec)); err == nil || !strings.Contains(err.Error(), actor.ErrDeadlock.Error()) {
		t.Errorf("a call back into init returned %v", err)
	}
}
