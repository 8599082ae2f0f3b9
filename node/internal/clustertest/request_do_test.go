package clustertest

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// Requests are validated before they reach the log. An invalid spec or undecodable text is rejected
// as invalid_spec, and the cluster is unaffected.
func TestInvalidRequestsNeverReachLog(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 1, 1, func(cfg *node.Config) { cfg.Exec.Enabled = false; cfg.Behaviors = greeters() })
		c.start("n1", "a1")
		c.ready()
		ctx := bounded(t, await.Timeout)
		for _, at := range []sup.NodeName{"n1", "a1"} {
			n := c.nodes[at]
			startWith := func(change func(*sup.Spec)) error {
				o := sup.Options{Name: "bad", Children: []sup.ChildSpec{{ID: "w", Behavior: "greeter"}}}
				change(&o)
				_, err := sup.Start(ctx, n, o)
				return err
			}
			child := func(c sup.ChildSpec) error {
				_, err := n.StartChild(ctx, "pool", c)
				return err
			}
			negative := sup.Duration(-5)
			for what, ask := range map[string]func() error{
				"children[0].id":      func() error { return startWith(func(s *sup.Spec) { s.Children[0].ID = "a b" }) },
				"children[1].id":      func() error { return startWith(func(s *sup.Spec) { s.Children = append(s.Children, s.Children[0]) }) },
				"strategy":            func() error { return startWith(func(s *sup.Spec) { s.Strategy = "best_effort" }) },
				"selector":            func() error { return startWith(func(s *sup.Spec) { s.Selector = &sup.Selector{} }) },
				"name":                func() error { return startWith(func(s *sup.Spec) { s.Name = "\xff" }) },
				"children[0].args[0]": func() error { return startWith(func(s *sup.Spec) { s.Children[0].Args = sup.Args(math.Inf(1)) }) },
				"restart_intensity.within": func() error {
					return startWith(func(s *sup.Spec) { s.Intensity = &sup.Intensity{MaxRestarts: 1, Within: -1} })
				},
				"id":       func() error { return child(sup.ChildSpec{Behavior: "greeter"}) },
				"behavior": func() error { return child(sup.ChildSpec{ID: "x", Behavior: "greet\xffer"}) },
				"args[1]": func() error {
					return child(sup.ChildSpec{ID: "x", Behavior: "greeter", Args: []json.RawMessage{[]byte("1"), []byte("{")}})
				},
				"shutdown_timeout": func() error { return child(sup.ChildSpec{ID: "x", Behavior: "greeter", ShutdownTimeout: &negative}) },
				"request":          func() error { return n.StopSupervisor(ctx, "pool", "because\xff") },
				"request ": func() error {
					_, err := sup.Find(ctx, n, "po\xffol")
					return err
				},
				"args[0]": func() error {
					_, err := n.StartChildArgs(ctx, "pool", []json.RawMessage{[]byte("nul")})
					return err
				},
				"Idempotency-Key": func() error {
					return n.TerminateChild(node.WithIdempotencyKey(ctx, "k\xff"), sup.Key{Supervisor: "pool", Child: "x"})
				},
			} {
				var invalid *sup.InvalidSpecError
				if err := ask(); !errors.As(err, &invalid) || len(invalid.Errors) == 0 || invalid.Errors[0].Location != strings.TrimSpace(what) {
					t.Errorf("%s, asked at %s: %v", what, at, err)
				}
			}
			if err := startWith(func(s *sup.Spec) { s.Children[0].Args = sup.Args(func() {}) }); err == nil || !strings.Contains(err.Error(), "cannot encode the value as JSON: json: unsupported type: func()") {
				t.Errorf("%v", err)
			}
			var large *sup.PayloadTooLargeError
			if err := n.StopSupervisor(ctx, "pool", strings.Repeat("because ", request.MaxSize/8)); !errors.As(err, &large) || large.Bound != request.MaxSize {
				t.Errorf("too large for the log: %.100v", err)
			}
			if _, err := backend.Of(n).Do(ctx, fsm.Command{StartSupervisor: &fsm.StartSupervisor{}}, ""); code(err) != sup.CodeInvalidSpec {
				t.Errorf("without a name: %v", err)
			}
			if _, err := backend.Of(n).Do(ctx, fsm.Command{StartChild: &fsm.StartChild{Supervisor: "none", Spec: &sup.ChildSpec{ID: "w", Behavior: "greeter"}}}, ""); code(err) != sup.CodeSupervisorNotFound {
				t.Errorf("defaults are not needed: %v", err)
			}
		}
		pool, err := sup.Start(ctx, c.nodes["a1"], sup.Options{Children: []sup.ChildSpec{{ID: "w", Behavior: "greeter"}}})
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(pool.Name()), "supervisor-") {
			t.Errorf("made the name %q", pool.Name())
		}
	})
}

// A key makes a repeated request the same one, for handles too (S36).
func TestRule_S36_HandlesTakeKey(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 1, 0, func(cfg *node.Config) { cfg.Exec.Enabled = false; cfg.Behaviors = greeters() })
		c.start("n1")
		c.ready()
		ctx := node.WithIdempotencyKey(bounded(t, await.Timeout), "start-1")
		var names [2]sup.Name
		for i := range names {
			pool, err := sup.Start(ctx, c.nodes["n1"], sup.Options{Children: []sup.ChildSpec{{ID: "w", Behavior: "greeter"}}})
			if err != nil {
				t.Fatal(err)
			}
			names[i] = pool.Name()
		}
		if names[0] != names[1] {
			t.Errorf("two names: %v", names)
		}
		_, err := sup.Start(ctx, c.nodes["n1"], sup.Options{Name: "other", Children: []sup.ChildSpec{{ID: "w", Behavior: "greeter"}}})
		var reused *sup.IdempotencyKeyReusedError
		if !errors.As(err, &reused) {
			t.Errorf("another request under the key: %v", err)
		}
		if err := c.nodes["n1"].StopSupervisor(context.WithoutCancel(bounded(t, time.Second)), names[0], ""); err != nil {
			t.Error(err)
		}
	})
}

// A request that times out in the queue reports what it was waiting for.
func TestTimedOutRequestReportsWaitReason(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, 1, func(cfg *node.Config) { cfg.Exec.Enabled = false; cfg.Behaviors = greeters() })
		c.start("n1", "n2", "n3", "a1")
		c.ready()
		ctx := bounded(t, await.Timeout)
		child := func(id sup.ChildID, on sup.NodeName) sup.ChildSpec {
			return sup.ChildSpec{ID: id, Behavior: "greeter", Selector: sup.OnNode(on)}
		}
		_, err := sup.Start(ctx, c.nodes["n1"], sup.Options{Name: "pool", Strategy: sup.RestForOne, Children: []sup.ChildSpec{
			child("w1", "n1"), {ID: "sub", Supervisor: &sup.Spec{Strategy: sup.OneForAll, Children: []sup.ChildSpec{child("far", "a1")}}}, child("w2", "n1")}})
		if err != nil {
			t.Fatal(err)
		}
		c.stop("a1")
		await.True(t, "the group to wait for a node", func() bool {
			a, err := backend.Of(c.nodes["n1"]).Read(ctx, backend.Query{Kind: backend.QueryChild, Supervisor: "pool/sub", Child: "far"})
			return err == nil && a.Child.Status == sup.StatusPending
		})
		for _, at := range []sup.NodeName{"n1", "n2"} {
			err := c.nodes[at].RestartChild(ctx, sup.Key{Supervisor: "pool/sub", Child: "far"})
			var none *sup.NoAvailableNodeError
			if !errors.As(err, &none) {
				t.Errorf("a pending child should be reported, not awaited: %v", err)
			}
			short, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
			_, err = c.nodes[at].StartChild(short, "pool/sub", child("more", "n1"))
			if !errors.Is(err, context.DeadlineExceeded) ||
				!strings.Contains(err.Error(), "supervisor pool/sub is waiting for child far: child pool/sub/far is pending (no_available_node") {
				t.Errorf("%s: %v", at, err)
			}
			cancel()
		}
		// The receiving node shuts down. The leader continues the request, so the error must not claim
		// that it had no effect.
		leader, follower := c.nodes[c.leader()], c.nodes[c.follower()]
		waits := func() float64 { return labelled(t, leader, "supnode_queue_length", "requests") }
		await.True(t, "the requests to be given up", func() bool { return waits() == 0 })
		answer := make(chan error, 1)
		go func() { _, err := follower.StartChild(ctx, "pool/sub", child("last", "n1")); answer <- err }()
		await.True(t, "the leader to have the request", func() bool { return waits() == 1 })
		c.stop(follower.Name())
		if err := <-answer; code(err) != sup.CodeOutcomeUnknown || !strings.Contains(err.Error(), "shutting down; a leader received the request") {
			t.Errorf("%v", err)
		}
	})
}
