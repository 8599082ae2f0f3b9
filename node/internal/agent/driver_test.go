package agent

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.CollectLessOften()
	goleak.VerifyTestMain(m)
}

func TestDriverExecutesLeaderOrders(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.run()
		if s := b.Status(); !s.Live || s.Session != session(1) || s.Leader != "n2" {
			t.Fatalf("Status() = %+v after the start, want live in the session %v with the leader n2", s, session(1))
		}
		if gen := <-b.gens; gen != 1 {
			t.Errorf("remembers generation %d", gen)
		}
		b.leader.last().spawn("a", 10)
		synctest.Wait()
		if !b.runner.did("spawn a 10") {
			t.Fatalf(`the runner did %q, want "spawn a 10"`, b.runner.log)
		}
		if b.Status().Running != 1 {
			t.Fatalf("%d children are running, want 1", b.Status().Running)
		}
		if !slices.Contains(b.leader.reports, "a 10 1 ") {
			t.Fatalf(`the leader got the reports %q, want "a 10 1 " among them`, b.leader.reports)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		switch s := b.Status(); {
		case !s.Live || s.Lapses != 0:
			t.Errorf("Status() = %+v after a minute, want live without a lapse", s)
		case s.MinLeft < ttl-h-ms:
			t.Errorf("the lease fell to %d ns within a minute, want at least %d", s.MinLeft, ttl-h-ms)
		}
		b.end(t)
	})
}

func TestDriverReportsUnknownBehavior(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.run()
		c := b.leader.last()
		c.in <- lease.ToAgent{Spawns: []lease.Spawn{{Session: session(1), Key: key("a"), Inc: inc(10), Behavior: "odd"}}}
		synctest.Wait()
		if want := fmt.Sprintf(`a 10 %d behavior "odd" is not registered on this node`, fsm.ReportInitFailed); !slices.Contains(b.leader.reports, want) {
			t.Errorf("reports %q", b.leader.reports)
		}
		b.end(t)
	})
}

func TestDriverFencesInTimeAndReregisters(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.run()
		b.leader.last().spawn("a", 10)
		synctest.Wait()
		b.leader.set(func() { b.leader.mute = true })
		time.Sleep(time.Duration(ttl) - 1)
		synctest.Wait()
		if b.runner.did("fence") {
			t.Fatal("fenced before the deadline")
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if !b.runner.did("fence") || b.Status().Children != 0 {
			t.Fatalf("runner %v, status %+v", b.runner.log, b.Status())
		}
		b.leader.set(func() { b.leader.mute = false })
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if s := b.Status(); !s.Live || !session(1).Less(s.Session) || s.Lapses != 1 {
			t.Errorf("Status() = %+v after the leader returned, want live in a session after %v, with one lapse",
				s, session(1))
		}
		b.end(t)
	})
}

func TestDriverFencesWhileMachineHangs(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.run()
		c := b.leader.last()
		c.spawn("a", 10)
		c.spawn("b", 11)
		synctest.Wait()
		block := make(chan struct{})
		b.runner.set(func() { b.runner.block, b.runner.stubborn = block, true })
		c.in <- lease.ToAgent{Stops: []lease.Stop{{Session: session(1), Key: key("a"), Inc: inc(10), Timeout: -1}}}
		time.Sleep(time.Duration(ttl))
		synctest.Wait()
		if !b.runner.did("fence") {
			t.Fatalf("runner %v", b.runner.log)
		}
		if len(b.exits) != 0 {
			t.Fatal("exit before deadline + F")
		}
		time.Sleep(time.Duration(ttl / 6))
		synctest.Wait()
		if len(b.exits) != 1 {
			t.Error("no exit at deadline + F")
		}
		close(block)
		if err := <-b.result; err == nil {
			t.Error("Run returned without an error")
		}
		b.Close()
		b.stop()
	})
}

func TestDriverExitsIfChildCannotBeStopped(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.run()
		b.leader.last().spawn("a", 10)
		synctest.Wait()
		b.runner.set(func() { b.runner.stubborn = true })
		b.leader.set(func() { b.leader.mute = true })
		if err := <-b.result; err == nil {
			t.Error("no error")
		}
		if len(b.exits) == 0 {
			t.Error("no exit")
		}
		b.Close()
		b.stop()
	})
}

// A3: an agent that is not scheduled between a fence and its deadline processes child exits before
// deciding to exit.
func TestDriverProcessesExitsBeforeExiting(t *testing.T) {
	for range 20 { // two events are then ready, in either order
		bubble(t, func(t *testing.T, b *bench) {
			turn := make(chan struct{})
			b.log = hclog.New(&hclog.LoggerOptions{Level: hclog.Warn, Output: writer(func() { <-turn })}) // of the lapse
			b.run()
			b.leader.last().spawn("a", 10)
			synctest.Wait()
			b.runner.set(func() { b.runner.stubborn = true })
			b.leader.set(func() { b.leader.mute = true })
			time.Sleep(time.Duration(ttl + ttl/12))
			b.runner.set(func() { b.runner.stubborn = false; b.runner.end(key("a"), sup.ExitKilled) })
			time.Sleep(time.Duration(ttl))
			close(turn)
			synctest.Wait()
			if len(b.exits) != 0 {
				t.Fatal("the agent exited although all children had exited")
			}
			b.end(t)
		})
	}
}

type writer func()

func (w writer) Write(b []byte) (int, error) { w(); return len(b), nil }

func TestDriverResumedAfterSleepFencesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clock.NewFake(100 * sec)
		b := newBench(c)
		b.run()
		b.leader.last().spawn("a", 10)
		synctest.Wait()
		b.leader.last().spawn("b", 11) // waits with the rest when the host wakes up
		c.Advance(time.Hour)
		synctest.Wait()
		if b.runner.did("spawn b 11") && !b.runner.did("fence") || !b.runner.did("fence") {
			t.Errorf("the runner did %q after the host slept, want a fence", b.runner.log)
		}
		if len(b.exits) != 0 {
			t.Error("the agent exited although all children had exited")
		}
		if s := b.Status(); s.Session != session(2) || !s.Live {
			t.Errorf("status %+v", s)
		}
		b.end(t)
	})
}

func TestDriverFindsLeaderAgain(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.leader.down = true
		b.run()
		time.Sleep(time.Second)
		synctest.Wait()
		if n := b.leader.asked; n < 20 || n > 101 {
			t.Errorf("asked %d times in a second", n)
		}
		b.leader.set(func() { b.leader.down = false })
		time.Sleep(maxRetry)
		synctest.Wait()
		if !b.Status().Live {
			t.Fatalf("status %+v", b.Status())
		}
		old := b.leader.last()
		old.Close()
		time.Sleep(maxRetry)
		synctest.Wait()
		switch s := b.Status(); {
		case b.leader.last() == old:
			t.Error("the agent opened no new stream after the old one closed, want one")
		case s.Session != session(1) || s.Lapses != 0 || s.Leader == "":
			t.Errorf("Status() = %+v on the new stream, want the session %v, no lapse and a leader", s, session(1))
		}
		b.end(t)
	})
}

func TestDriverLeavesSilentLeaderInTime(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.run()
		old := b.leader.last()
		b.leader.set(func() { b.leader.mute = true })
		time.Sleep(time.Duration(2*h + ttl/3))
		synctest.Wait()
		b.leader.set(func() { b.leader.mute = false })
		time.Sleep(maxRetry)
		synctest.Wait()
		switch s := b.Status(); {
		case !old.closed():
			t.Error("the stream to the silent leader is open, want it closed")
		case !s.Live || s.Lapses != 0 || s.Session != session(1):
			t.Errorf("Status() = %+v, want live in the session %v without a lapse", s, session(1))
		}
		b.end(t)
	})
}

func TestDriverClosesBlockedStream(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.leader.deaf = true
		b.run()
		c := b.leader.last()
		l := &link{conn: c, out: make(chan lease.FromAgent, outboxFrames), done: make(chan struct{})}
		for range outboxFrames {
			l.send(lease.FromAgent{})
		}
		if c.closed() {
			t.Fatal("closed too early")
		}
		l.send(lease.FromAgent{})
		if !c.closed() {
			t.Error("not closed with a full outbox")
		}
		b.end(t)
	})
}

func TestDriverLeavesGracefully(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.run()
		b.leader.last().spawn("a", 10)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		go func() {
			time.Sleep(time.Second)
			b.leader.last().in <- lease.ToAgent{Stops: []lease.Stop{{Session: session(1), Key: key("a"), Inc: inc(10), Timeout: sec}}}
		}()
		kept, err := b.Leave(ctx)
		switch {
		case err != nil || len(kept) != 0:
			t.Errorf("Leave() = %v, %v; want no children kept and no error", kept, err)
		case !b.runner.did("stop a"):
			t.Errorf(`the runner did %q, want "stop a"`, b.runner.log)
		}
		b.end(t)
	})
}

func TestDriverReportsUnmovedChildren(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.run()
		b.leader.last().spawn("a", 10)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		kept, err := b.Leave(ctx)
		switch {
		case err != nil || len(kept) != 1 || kept[0] != key("a"):
			t.Errorf("Leave() = %v, %v; want only a kept and no error", kept, err)
		case ctx.Err() != nil:
			t.Errorf("Leave returned after its context ended (%v), want it to return sooner", ctx.Err())
		}
		b.end(t)
	})
}

func TestDriverEndsWhenClusterRefusesNode(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.leader.refuse = "cluster.lease_ttl is 1s in this node's file and 3s in the cluster"
		b.run()
		var rejected *RejectedError
		if err := <-b.result; !errors.As(err, &rejected) || rejected.Why != b.leader.refuse {
			t.Errorf("error %v", err)
		}
		if _, err := b.Leave(t.Context()); err == nil {
			t.Error("goodbye after shutdown")
		}
		b.stop()
	})
}

func TestDriverExitsIfGenerationCannotBeSaved(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.o.Remember = func(Remember) error { return errors.New("no space") }
		b.run()
		if err := <-b.result; err == nil {
			t.Error("no error")
		}
		b.stop()
	})
}

func TestDriverClosedWithoutRunClosesItsRunners(t *testing.T) {
	bubble(t, func(t *testing.T, b *bench) {
		b.Close()
		b.Close()
		if !b.runner.closed {
			t.Error("the runner was not closed")
		}
		if err := b.Run(t.Context()); err == nil {
			t.Error("ran after Close")
		}
	})
}

func TestGateStartsNothingWithoutLease(t *testing.T) {
	c := clock.NewFake(100)
	var events []Event
	g := newGate(c, func(ev Event) { events = append(events, ev) }, func(string) {})
	r := &testRunner{sink: func(Event) {}}
	g.runners = []Runner{r}
	sp := Spawn{lease.Spawn{Session: session(1), Key: key("a"), Inc: inc(10)}}
	if g.spawn(r, sp) {
		t.Error("before the first lease")
	}
	g.setLease(Lease{Session: session(1), Deadline: 200, Fence: 20})
	if !g.spawn(r, sp) {
		t.Error("not under a lease")
	}
	other := sp
	other.Session = session(2)
	if g.spawn(r, other) {
		t.Error("for another session")
	}
	c.Set(200)
	if g.spawn(r, sp) {
		t.Error("at the deadline")
	}
	if g.setLease(Lease{Session: session(1), Deadline: 300, Fence: 20}) || !r.did("fence") {
		t.Error("an expired lease was renewed")
	}
	if g.spawn(r, sp) {
		t.Error("after the deadline")
	}
	if !g.setLease(Lease{Session: session(2), Deadline: 300, Fence: 20}) || !g.spawn(r, other) {
		t.Error("the next session does not open it")
	}
	g.fence()
	if g.spawn(r, other) {
		t.Error("after a fence")
	}
	if len(events) != 0 {
		t.Errorf("events %v", events)
	}
}

// A frame with many orders is processed in chunks, so that it barely delays a grant (F2).
func TestF2OrdersAreProcessedInBatches(t *testing.T) {
	f := lease.ToAgent{Acks: make([]lease.Ack, 3)}
	for i := range uint64(lease.MaxBatch) {
		f.Stops = append(f.Stops, lease.Stop{Inc: inc(i + 1)})
		f.Spawns = append(f.Spawns, lease.Spawn{Inc: inc(lease.MaxBatch + i + 1)})
	}
	acks, last := 0, uint64(0)
	next := func(i sup.Incarnation) {
		if last++; i != inc(last) {
			t.Fatalf("%v arrived at position %d", i, last)
		}
	}
	for _, ev := range splitOrders(Received{Stream: 5, Frame: f}) {
		part := ev.(Received)
		if acks += len(part.Frame.Acks); len(part.Frame.Stops)+len(part.Frame.Spawns) > maxOrders || part.Stream != 5 {
			t.Errorf("%d and %d orders at once, on stream %d", len(part.Frame.Stops), len(part.Frame.Spawns), part.Stream)
		}
		for _, st := range part.Frame.Stops {
			next(st.Inc)
		}
		for _, sp := range part.Frame.Spawns {
			next(sp.Inc)
		}
	}
	if acks != 3 || last != 2*lease.MaxBatch {
		t.Errorf("%d acknowledgements, %d orders", acks, last)
	}
}

// concurrentRunner is a runner that starts each child in its own goroutine.
type concurrentRunner struct {
	*testRunner
	waiting atomic.Int64 // children not yet scheduled
	most    int64        // peak number waiting
}

func (r *concurrentRunner) Spawn(s Spawn) {
	r.testRunner.Spawn(s)
	r.most = max(r.most, r.waiting.Add(1))
	go r.waiting.Add(-1)
}

// Thousands of concurrent starts must not starve Raft and lease renewal of CPU (F2).
func TestF2ManyChildrenDoNotFillSchedulersQueue(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	bubble(t, func(t *testing.T, b *bench) {
		r := &concurrentRunner{testRunner: &testRunner{sink: b.Sink}}
		b.Use(r, "actor")
		b.run()
		const frames = 8
		for f := range uint64(frames) {
			var order lease.ToAgent
			for i := range uint64(lease.MaxBatch) {
				e := 1 + f*lease.MaxBatch + i
				order.Spawns = append(order.Spawns, lease.Spawn{Session: session(1), Key: key(fmt.Sprint(e)), Inc: inc(e), Behavior: "actor"})
			}
			b.leader.last().in <- order
		}
		synctest.Wait()
		if n := b.Status().Running; n != frames*lease.MaxBatch || r.most > lease.MaxBatch {
			t.Errorf("%d run; %d waited at once", n, r.most)
		}
		b.end(t)
	})
}

// verifyingRunner confirms no exit, like a guardian whose reports are unread.
type verifyingRunner struct {
	*testRunner
	verifies bool
}

func (r verifyingRunner) VerifyFence() bool { return r.verifies }

func TestDriverExitsUnlessItsRunnerVerifiesTheFence(t *testing.T) {
	for name, c := range map[string]struct{ verifies, withActor, exits bool }{
		"verified":      {verifies: true},
		"not verified":  {exits: true},
		"a stuck actor": {verifies: true, withActor: true, exits: true},
	} {
		bubble(t, func(t *testing.T, b *bench) {
			b.runner.stubborn = true
			b.Use(verifyingRunner{b.runner, c.verifies}, "exec")
			b.Use(b.runner, "actor")
			b.run()
			conn := b.leader.last()
			conn.spawn("a", 10)
			if c.withActor {
				conn.in <- lease.ToAgent{Spawns: []lease.Spawn{{Session: session(1), Key: key("b"), Inc: inc(11), Behavior: "actor"}}}
			}
			synctest.Wait()
			b.leader.set(func() { b.leader.mute = true })
			time.Sleep(time.Duration(10 * ttl))
			if exited := len(b.exits) > 0; exited != c.exits || b.leader.session() != session(1) {
				t.Errorf("%s: exited %t, and the session is %s", name, exited, b.leader.session())
			}
			b.Close()
			b.stop()
		})
	}
}
