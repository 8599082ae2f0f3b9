package node

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// startFunction runs f as the child app/a of a local node.
func startFunction(t *testing.T, exit func(string), f func(context.Context, struct{}) error) *Node {
	cfg := localConfig(t.TempDir(), []actor.Behavior{actor.Func("f", f)})
	cfg.Exit = exit
	n, err := startLocal(t.Context(), cfg)
	expect.NoError(t, err)
	t.Cleanup(func() { n.Close() })
	_, err = sup.Ensure(t.Context(), n, sup.Options{Name: "app", Children: []sup.ChildSpec{{ID: "a", Behavior: "f"}}})
	expect.NoError(t, err)
	return n
}

// The test is not parallel, because it occupies the scheduler.
func TestBusyLocalNodeKeepsItsLease(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	checkBusyLocalNode(t, 11, 10*time.Second) // a turn of the run queue stays too short to count as a pause
}

// A turn of the run queue takes up to 20 s.
func TestLocalNodeOutlastsAThousandComputingGoroutines(t *testing.T) {
	machine.SkipUnlessRelease(t)
	checkBusyLocalNode(t, 1000, 90*time.Second)
}

func checkBusyLocalNode(t *testing.T, goroutines int, d time.Duration) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var stopped atomic.Bool
	n := startFunction(t, func(why string) { t.Error(why) }, func(ctx context.Context, _ struct{}) error {
		<-ctx.Done()
		stopped.Store(true)
		return nil
	})
	var busy sync.WaitGroup
	end := time.Now().Add(d)
	for range goroutines {
		busy.Go(func() {
			for time.Now().Before(end) {
			}
		})
	}
	busy.Wait()
	expect.NoError(t, n.WaitReady(t.Context(), 1))
	if s := n.agent.Status(); s.Lapses > 0 || stopped.Load() {
		t.Errorf("the function was stopped: %s", s.LastLapse)
	}
}

func TestStuckActorDoesNotBlockALocalNodeForever(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*Node){
		"Close": func(n *Node) { n.Close() },
		"Leave": func(n *Node) { n.Leave(context.Background()) },
	} {
		synctest.Test(t, func(t *testing.T) {
			exited := make(chan struct{})
			exit := sync.OnceFunc(func() { close(exited) })
			n := startFunction(t, func(string) { exit() }, func(context.Context, struct{}) error { <-exited; return nil })
			time.Sleep(time.Minute)
			began := time.Now()
			stop(n)
			if took := time.Since(began); took > 35*time.Second {
				t.Errorf("%s took %s", name, took)
			}
		})
	}
}

func TestCallsOfAFailedNodeGiveTheCause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startFunction(t, nil, func(ctx context.Context, _ struct{}) error { <-ctx.Done(); return nil })
		const cause = "the disk is on fire"
		n.life.Fatal(errors.New(cause))
		<-n.Done()
		ctx := t.Context()
		for name, c := range map[string]struct{ err, kind error }{
			"WaitReady": {n.WaitReady(ctx, 1), nil},
			"Ensure":    {failureOnly(sup.Ensure(ctx, n, sup.Options{Name: "other"})), nil},
			"StopChild": {n.StopChild(ctx, sup.Key{Supervisor: "app", Child: "a"}), nil},
			"CastChild": {n.CastChild(ctx, sup.Key{Supervisor: "app", Child: "a"}, actor.Incoming{Type: "number", Value: []byte("1")}, "key"), nil},
			"Call":      {failureOnly(versionCall.Call(ctx, n.Ref("app", "a"), struct{}{})), actor.ErrClosed},
			"Cast":      {numberCast.Cast(ctx, n.Ref("app", "a"), 1), actor.ErrClosed},
		} {
			hasKind := c.kind == nil && hasCode(c.err, sup.CodeNoLeader) || c.kind != nil && errors.Is(c.err, c.kind)
			if !hasKind || !strings.Contains(c.err.Error(), cause) {
				t.Errorf("%s: got %v", name, c.err)
			}
		}
	})
}

// The Go guide changes the stored lease like this before a local node grows.
func TestGuideRaisesTheLeaseOfALocalNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startFunction(t, nil, func(ctx context.Context, _ struct{}) error { <-ctx.Done(); return nil })
		if err := n.SetLeaseTTL(t.Context(), 10*time.Second); err != nil {
			t.Fatal(err)
		}
		n.server().replica.FSM.View(func(s *fsm.State) {
			if ttl := time.Duration(s.Lease().TTL); ttl != 10*time.Second {
				t.Errorf("the stored lease is %v", ttl)
			}
		})
	})
}
