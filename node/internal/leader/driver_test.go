package leader

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.CollectLessOften()
	goleak.VerifyTestMain(m)
}

var errLost = errors.New("leadership lost while committing log")

func TestDriverLeadsAgentsAndAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, 2*time.Millisecond, "n1", "n2", "n3")
		res := r.ask("k", start("a", sup.RoundRobin, "x", "y", "z"))
		if res.Status != fsm.Pending {
			t.Fatalf("result %+v", res)
		}
		time.Sleep(time.Second) // virtual time: lets all pending work finish
		for _, c := range []string{"x", "y", "z"} {
			if p, n := r.phase(key("a", c)); p != fsm.Running {
				t.Errorf("%s is %s on %q", c, p, n)
			}
		}
		index, err := r.ReadIndex(context.Background())
		if err != nil || index == 0 {
			t.Errorf("read index %d, %v", index, err)
		}
		if left, ok := r.LeaseLeft("n2"); !ok || left < second || left > 3*second {
			t.Errorf("LeaseLeft(n2) = %d ns, %t; want between 1s and 3s", left, ok)
		}
		if _, ok := r.LeaseLeft("n9"); ok {
			t.Error("n9 has a lease")
		}
		if err := r.over(); err != nil {
			t.Errorf("ended with %v", err)
		}
		if _, err := r.Ask(context.Background(), request("k2", start("b", nil))); !errors.Is(err, ErrOver) {
			t.Errorf("afterwards: %v", err)
		}
		if _, err := r.ReadIndex(context.Background()); !errors.Is(err, ErrOver) {
			t.Errorf("afterwards: %v", err)
		}
		c := newFakeConn()
		r.ServeSync(c) // returns at once
		<-c.closed
	})
}

func TestDriverAnswersEachOfSeveralCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, 2*time.Millisecond, "n1")
		time.Sleep(time.Second) // virtual time: lets the node register
		commands := []fsm.Command{request("k1", start("a", nil, "x")), {Checkpoint: &fsm.Checkpoint{Key: key("missing", "x")}}}
		for range maxInputs { // more than the queue holds
			commands = append(commands, commands[1])
		}
		results, err := r.AskAll(t.Context(), commands)
		if err != nil || len(results) != len(commands) {
			t.Fatalf("AskAll returned %d results and %v, want %d", len(results), err, len(commands))
		}
		if first, last := results[0].Status, results[len(results)-1].Status; first != fsm.Pending || last != fsm.Refused {
			t.Errorf("the first result is %v and the last %v, want %v and %v", first, last, fsm.Pending, fsm.Refused)
		}
		if err := r.over(); err != nil {
			t.Errorf("ended with %v", err)
		}
		if _, err := r.AskAll(t.Context(), commands[:2]); !errors.Is(err, ErrOver) {
			t.Errorf("after the term, AskAll returned %v, want ErrOver", err)
		}
	})
}

func TestDriverMovesChildrenOfNodeThatRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, time.Millisecond, "n1", "n3")
		n2 := r.agent("n2")
		time.Sleep(time.Second)
		r.ask("k", start("a", sup.RoundRobin, "x", "y", "z"))
		time.Sleep(time.Second)
		if _, n := r.phase(key("a", "y")); n != "n2" {
			t.Fatalf("y is on %q", n)
		}
		died := time.Now()
		close(r.refuse["127.0.0.1:1"])
		n2.conn.Close()
		for {
			if p, n := r.phase(key("a", "y")); n != "n2" && p == fsm.Running {
				break
			}
			if time.Since(died) > time.Second {
				t.Fatal("not moved")
			}
			time.Sleep(100 * time.Microsecond)
		}
		if d := time.Since(died); d > 10*time.Millisecond {
			t.Errorf("moved after %s", d)
		}
		if err := r.over(); err != nil {
			t.Error(err)
		}
	})
}

func TestDriverCancelsProbeWhenNodeResponds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, time.Millisecond, "n1")
		n2 := r.agent("n2")
		time.Sleep(time.Second)
		n2.conn.Close()
		time.Sleep(100 * time.Millisecond)
		r.mu.Lock()
		probing := r.probing
		r.mu.Unlock()
		if probing != 1 {
			t.Errorf("%d probes", probing)
		}
		again := &fakeAgent{name: "n2", conn: newFakeConn(), session: n2.session}
		r.tasks.Go(again.run)
		r.tasks.Go(func() { r.ServeSync(again.conn) })
		time.Sleep(100 * time.Millisecond)
		r.mu.Lock()
		probing = r.probing
		r.mu.Unlock()
		if probing != 0 {
			t.Errorf("%d probes", probing)
		}
		time.Sleep(time.Second)
		if err := r.over(); err != nil {
			t.Error(err)
		}
		if again.grants.Load() == 0 {
			t.Error("it has no lease")
		}
	})
}

func TestDriverResignsWhenOutcomeIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, time.Millisecond, "n1", "n2")
		time.Sleep(time.Second)
		r.log.mu.Lock()
		r.log.lost = true
		r.log.mu.Unlock()
		if _, err := r.Ask(context.Background(), request("k", start("a", nil))); !errors.Is(err, ErrOver) {
			t.Errorf("asked: %v", err)
		}
		if err := <-r.ended; err == nil {
			t.Errorf("ended with %v", err)
		}
		r.tasks.Wait() // every stream has ended
	})
}

// TestDriverClosesWhileLogHangs: streams close so that agents can find the next leader.
func TestDriverClosesWhileLogHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, time.Millisecond, "n1", "n2")
		time.Sleep(time.Second)
		r.log.mu.Lock()
		r.log.hangs = true
		r.log.mu.Unlock()
		read := make(chan error, 1)
		go func() {
			_, err := r.Barrier(context.Background())
			read <- err
		}()
		time.Sleep(time.Minute) // virtual time; commit stalls are detected elsewhere
		began := time.Now()
		if err := r.over(); err != nil {
			t.Error(err)
		}
		if err := <-read; !errors.Is(err, ErrOver) {
			t.Errorf("read: %v", err)
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("ended after %s", took)
		}
	})
}

func TestDriverClosesImpersonatingStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, time.Millisecond)
		a := &fakeAgent{name: "n2", conn: newFakeConn()}
		a.conn.peer = "n3"
		r.tasks.Go(a.run)
		r.ServeSync(a.conn)
		if err := r.over(); err != nil {
			t.Error(err)
		}
		r.log.View(func(s *fsm.State) {
			if s.Node("n2") != nil {
				t.Error("it was registered")
			}
		})
	})
}

func TestDriverClosesStalledAgentStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, time.Millisecond)
		c := newFakeConn()
		r.tasks.Go(func() {
			for { // the agent sends but never reads
				select {
				case c.toLeader <- lease.FromAgent{Hello: &lease.Hello{Node: "n2", Settings: settings}}:
				case <-c.closed:
					return
				}
			}
		})
		r.ServeSync(c)
		if err := r.over(); err != nil {
			t.Error(err)
		}
	})
}

// TestDriverUnderLoad runs in real time, for the race detector.
func TestDriverUnderLoad(t *testing.T) {
	r := begin(t, 200*time.Microsecond, "n1", "n2", "n3")
	r.ask("start", start("a", sup.LeastLoaded))
	var clients sync.WaitGroup
	for i := range 50 {
		clients.Go(func() {
			for j := range 20 {
				k := fmt.Sprintf("k%d-%d", i, j)
				res, err := r.Ask(context.Background(), request(k, fsm.Command{StartChild: &fsm.StartChild{Supervisor: "a", Spec: child(k)}}))
				switch {
				case err != nil:
					t.Errorf("starting %s failed: %v", k, err)
				case res.Status == fsm.Stale || res.Status == 0:
					t.Errorf("starting %s had the result %+v, want a status that is set and not stale", k, res)
				}
				if _, err := r.ReadIndex(context.Background()); err != nil {
					t.Error(err)
				}
				r.LeaseLeft("n2")
			}
		})
	}
	for range 10 {
		a := r.agent("n4")
		a.conn.say(lease.FromAgent{})
		a.conn.Close()
	}
	clients.Wait()
	if err := r.over(); err != nil {
		t.Error(err)
	}
	r.log.mu.RLock()
	defer r.log.mu.RUnlock()
	if err := r.log.st.Check(); err != nil {
		t.Error(err)
	}
	t.Logf("1000 starts and 1000 reads in %d entries", r.log.count)
}

// A lease is renewed even while a slow apply keeps the Machine from reading the state (F2).
func TestF2DriverRenewsLeasesWhileEntryIsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, time.Millisecond)
		a := r.agent("n2")
		time.Sleep(2 * time.Second)
		before := a.grants.Load()
		r.log.apply(3 * time.Second)
		if granted := a.grants.Load() - before; granted < 3 {
			t.Errorf("%d grants in three seconds", granted)
		}
		if err := r.over(); err != nil {
			t.Error(err)
		}
	})
}

// An agent of a large cluster resends a dropped report only after several seconds, and its
// supervisor's start waits for that.
func TestDriverQueuesReportFromEveryNodeWhileBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, time.Millisecond)
		a := r.agent("n2")
		time.Sleep(time.Second)
		r.tasks.Go(func() { r.log.apply(100 * time.Millisecond) })
		synctest.Wait()
		for i := range fsm.MaxNodes {
			a.conn.say(lease.FromAgent{Reports: []fsm.Report{{Key: key("a", fmt.Sprint(i)), Kind: fsm.ReportRunning}}})
		}
		time.Sleep(time.Second)
		if got := a.acks.Load(); got != fsm.MaxNodes {
			t.Errorf("%d of %d reports were acknowledged", got, fsm.MaxNodes)
		}
		if err := r.over(); err != nil {
			t.Error(err)
		}
	})
}

func TestDriverBatchesRoutineRenewalsOfLargeCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, time.Millisecond)
		agents := make([]*fakeAgent, 200)
		for i := range agents {
			agents[i] = r.agent(sup.NodeName(fmt.Sprint("a", i)))
			time.Sleep(2500 * time.Microsecond) // spreads the renewals over one renewal interval
		}
		time.Sleep(2 * time.Second)
		r.log.views.Store(0)
		for _, a := range agents {
			a.grants.Store(0)
		}
		time.Sleep(5 * time.Second)
		for _, a := range agents {
			if got := a.grants.Load(); got < 9 {
				t.Errorf("%s got %d grants for 10 renewals", a.name, got)
			}
		}
		const rounds, turnsPerRound = 10 * minBatchedNodes, 3 // for its first renewal, its timer and its outcome
		if turns := r.log.views.Load(); turns > rounds*turnsPerRound {
			t.Errorf("2,000 renewals woke the machine %d times", turns)
		}

		// An urgent renewal, or a frame that also carries a report, must not wait for the batch.
		a := agents[0]
		for i := range uint64(10) {
			before := a.grants.Load()
			a.conn.say(lease.FromAgent{Renew: &lease.Renew{Session: a.session, Seq: 500 + i, Left: second}})
			time.Sleep(15 * time.Millisecond)
			if a.grants.Load() == before {
				t.Errorf("urgent renewal %d was not granted", i)
			}
		}
		for i := range int64(10) {
			a.conn.say(lease.FromAgent{
				Renew:   &lease.Renew{Session: a.session, Seq: uint64(1000 + i), Left: 2 * second},
				Reports: []fsm.Report{{Key: key("a", fmt.Sprint(i)), Kind: fsm.ReportRunning}},
			})
			time.Sleep(15 * time.Millisecond)
			if got := a.acks.Load(); got != i+1 {
				t.Errorf("%d of %d reports were acknowledged", got, i+1)
			}
		}
		if err := r.over(); err != nil {
			t.Error(err)
		}
	})
}

// A new leader's first grants wait for a commit, which must not queue behind the other agents' frames.
func TestDriverHandlesCommitBeforeQueuedFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, time.Millisecond)
		busy := r.agent("n2")
		time.Sleep(time.Second)
		r.log.turn.Store(int64(10 * time.Millisecond))
		done := make(chan time.Time)
		go func() {
			_, _ = r.ReadIndex(context.Background())
			done <- time.Now()
		}()
		synctest.Wait()
		began := time.Now()
		for range 20 * maxStepInputs {
			busy.conn.say(lease.FromAgent{})
		}
		if took := (<-done).Sub(began); took > 50*time.Millisecond {
			t.Errorf("the commit was handled after %s, with turns of 10ms", took)
		}
		if err := r.over(); err != nil {
			t.Error(err)
		}
	})
}
