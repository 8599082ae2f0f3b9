package node

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node/internal/leader"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// TestRandomFaults runs whole nodes with actors in virtual time: the real Raft library, leases, RPC and
// actor runtime over an in-memory network and log database. See ledger for what it checks. A seed fixes
// the rates of faults but not the order of events, so a failure prints its history.
func TestRandomFaults(t *testing.T) {
	schedules, starts := uint64(1), 0
	switch {
	case machine.Release:
		schedules = 100
	case machine.Integration:
		schedules = 10
	case machine.RaceDetector:
		schedules = 2
	}
	for i := range schedules {
		seed := machine.FirstSeed() + i
		l := runSchedule(t, seed, "")
		if l.violation != "" {
			t.Fatalf("%s\n%s\nrun these rates again: SUPNODE_TEST_SEED=%d go test ./node -run '^%s$' -count 20",
				l.violation, l.history(), seed, t.Name())
		}
		starts += l.starts
	}
	t.Logf("%d schedules, %d actor starts", schedules, starts)
}

func TestNodeThatExitsFailsItsSchedule(t *testing.T) {
	deaf := func(p *profile) {
		p.moreBehaviors = func(p *process) []actor.Behavior {
			return []actor.Behavior{actor.Func("deaf", func(context.Context, struct{}) error {
				<-p.alive.Done()
				return nil
			})}
		}
	}
	l := runVirtual(t, 1, "", deaf, func(c *randomCluster) {
		agent := c.hosts[c.servers]
		_, err := agent.running().StartChild(c.ctx, pool, sup.ChildSpec{ID: "deaf", Behavior: "deaf", Selector: sup.OnNode(agent.name)})
		c.must("start the actor", err)
		c.isolate(agent)
		c.await(func() string { return "the agent is still running" })
	})
	if !strings.Contains(l.violation, "exited by itself") || !strings.Contains(l.history(), "lease lapsed") {
		t.Errorf("got %q after:\n%s", l.violation, l.history())
	}
}

// The seeds are fixed, because the budget was chosen for their rates of faults.
func TestRandomFaultsFindMutants(t *testing.T) {
	machine.SkipUnlessRelease(t)
	for _, mutant := range []leader.Mutant{leader.NoWait, leader.NoL3, leader.WaitOneShort} {
		t.Run(string(mutant), func(t *testing.T) {
			const maxSchedules = 100
			for seed := range uint64(maxSchedules) {
				if l := runSchedule(t, seed, mutant); l.ranTwice {
					t.Logf("detected in schedule %d: %s", seed+1, l.violation)
					return
				}
			}
			t.Errorf("no actor ran twice in %d schedules", maxSchedules)
		})
	}
}

const (
	randomTTL   = time.Second
	stormLength = 12 * time.Second
	// healingTime bounds the recovery from a storm, in virtual time.
	healingTime = time.Minute
	// scheduleTimeout is real time. The virtual clock stops if a goroutine waits for a mutex whose holder sleeps.
	scheduleTimeout = 3 * time.Minute
)

// runSchedule injects faults for a while, and then waits until everything runs.
func runSchedule(t *testing.T, seed uint64, mutant leader.Mutant) *ledger {
	tune := func(p *profile) {
		if mutant == "" && seed%2 == 1 {
			p.stagger = randomTTL / 6
		}
	}
	return runVirtual(t, seed, mutant, tune, func(c *randomCluster) {
		c.stormy.Store(true)
		for end := time.Now().Add(stormLength); time.Now().Before(end) && !c.failed(); {
			time.Sleep(c.upTo(2 * c.faultGap))
			c.injectFault()
			c.tasks.Go(c.request)
			if c.chance(0.3) {
				c.tasks.Go(func() { c.deployRoute() })
			}
		}
		c.stormy.Store(false)
		c.net.Heal()
		c.note("faults end")
		c.awaitRecovery()
		c.deployWithStalledDisk()
		c.closePortForGood()
	})
}

// processors limits the schedules that run at once. More of them would only use up each other's scheduleTimeout.
var processors = make(chan struct{}, runtime.GOMAXPROCS(0))

// runVirtual calls run with a cluster in virtual time whose actors have started.
func runVirtual(t *testing.T, seed uint64, mutant leader.Mutant, tune func(*profile), run func(*randomCluster)) (l *ledger) {
	if testing.Short() {
		t.Skip("runs real nodes")
	}
	processors <- struct{}{}
	defer func() { <-processors }()
	dir, err := os.MkdirTemp(machine.MemoryDir(), "supnode-virtual-")
	expect.NoError(t, err)
	defer os.RemoveAll(dir)
	watchdog := time.AfterFunc(scheduleTimeout, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("the virtual clock of schedule %d has stopped", seed))
	})
	defer watchdog.Stop()
	synctest.Test(t, func(t *testing.T) {
		c := newRandomCluster(dir, seed, mutant, tune)
		l = c.ledger
		defer c.stop()
		c.createPool()
		c.awaitRecovery()
		run(c)
	})
	return l
}

const pool sup.Name = "pool"

func counterSpec(id sup.ChildID) sup.ChildSpec { return sup.ChildSpec{ID: id, Behavior: "counter"} }

// createPool starts a supervisor with an actor for each host.
func (c *randomCluster) createPool() {
	spec := sup.Spec{Name: pool, Selector: sup.RoundRobin, Intensity: &sup.Intensity{MaxRestarts: 10_000}}
	for range c.hosts {
		spec.Children = append(spec.Children, counterSpec(c.newChild()))
		c.expect(spec.Children[len(spec.Children)-1].ID, true)
	}
	c.await(func() string {
		return c.call(func(ctx context.Context, n *Node) error {
			if err := n.WaitReady(ctx, len(c.hosts)); err != nil {
				return err
			}
			_, err := n.ApplyManifest(ctx, spec)
			return err
		})
	})
}

// request starts an actor, or restarts or terminates one. An ID is never used again.
func (c *randomCluster) request() {
	id, exists := c.takeChild()
	key := sup.Key{Supervisor: pool, Child: id}
	switch {
	case !exists || c.chance(0.3):
		if exists {
			c.expect(id, true)
		}
		id = c.newChild()
		if c.call(func(ctx context.Context, n *Node) error {
			_, err := n.StartChild(ctx, pool, counterSpec(id))
			return err
		}) == "" {
			c.expect(id, true)
		}
	case c.chance(0.5):
		c.expect(id, true)
		c.call(func(ctx context.Context, n *Node) error { return n.RestartChild(ctx, key) })
	case c.call(func(ctx context.Context, n *Node) error { return n.TerminateChild(ctx, key) }) == "":
		c.expect(id, false)
	}
}

// call makes a request on a random node, and returns why it was not acknowledged, or "".
func (c *randomCluster) call(request func(context.Context, *Node) error) string {
	p := pick(c, c.hosts...).process.Load()
	if p == nil || p.node.Load() == nil {
		return "the node is down"
	}
	ctx, cancel := context.WithTimeout(p.alive, 5*time.Second)
	defer cancel()
	if err := request(ctx, p.node.Load()); err != nil {
		return err.Error()
	}
	if p.alive.Err() != nil {
		return "the node has crashed"
	}
	return ""
}

// awaitRecovery waits until every node holds a lease and every expected actor has saved a checkpoint.
func (c *randomCluster) awaitRecovery() {
	since := time.Now()
	c.await(func() string {
		for _, h := range c.hosts {
			if p := h.process.Load(); p == nil || p.node.Load() == nil || !p.node.Load().agent.Status().Live {
				return fmt.Sprintf("%s has no lease", h.name)
			}
		}
		return c.idleActor(since)
	})
}

// await waits until pending returns "".
func (c *randomCluster) await(pending func() string) {
	for end := time.Now().Add(healingTime); !c.failed(); time.Sleep(100 * time.Millisecond) {
		why := pending()
		if why == "" {
			return
		}
		if time.Now().After(end) {
			c.fail("after %s without faults: %s", healingTime, why)
		}
	}
}
