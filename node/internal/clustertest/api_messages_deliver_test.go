package clustertest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// callResult is the result of an API call.
type callResult struct {
	reply string
	err   error
}

// keyed has nodes call a desk under one key, at the same time.
func keyed(ctx context.Context, key, typ, value string, nodes ...*node.Node) <-chan callResult {
	answers := make(chan callResult, len(nodes))
	for _, n := range nodes {
		go func() {
			reply, err := n.CallChild(ctx, inPool("w"), jsonCall(typ, value), 30*time.Second, key)
			answers <- callResult{string(reply), err}
		}()
	}
	return answers
}

// leader returns the leader and the other nodes.
func (c *cluster) leaderAndOthers() (leader *node.Node, others []*node.Node) {
	c.t.Helper()
	await.True(c.t, "a leader", func() bool {
		leader, others = nil, nil
		for _, n := range c.nodes {
			if s := n.Status(); s.Role == "leader" {
				leader = n
			} else if s.Leader != "" {
				others = append(others, n)
			}
		}
		return leader != nil && len(others) == len(c.nodes)-1
	})
	return leader, others
}

// Calls with the same key have one effect and one reply, through any node, at any time and across a
// leader change.
func TestRule_S36_CallsWithSameKeyExecuteOnce(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	o := newOffice()
	c := o.cluster(t, 3, 1)
	c.start("n1", "n2", "n3", "a1")
	c.ready()
	ctx := bounded(t, await.Timeout)
	if _, err := backend.Of(c.nodes["n1"]).Do(ctx, startSupervisor(deskOn("w", "a1")), ""); err != nil {
		t.Fatal(err)
	}
	leader, others := c.leaderAndOthers()
	first := keyed(ctx, "k", "desk.hold", `"once"`, others[0])
	<-o.held
	again := keyed(ctx, "k", "desk.hold", `"once"`, others[1], others[2], others[0])
	if got := <-keyed(ctx, "k", "desk.hold", `"else"`, others[1]); code(got.err) != sup.CodeIdempotencyKeyReused {
		t.Errorf("another call under the key: %+v", got)
	}
	c.stop(leader.Name())
	_, others = c.leaderAndOthers() // the calls keep waiting
	close(o.letGo)
	want := <-again // a lease that lapsed on a slow machine is in the log only when its node is back
	if want != (callResult{reply: `"a1"`}) {
		if code(want.err) != sup.CodeOutcomeUnknown {
			t.Errorf("asked again meanwhile: %+v", want)
		}
		await.True(t, "the loss of a node, without which the outcome is known", func() bool { return len(c.lost(leader.Name())) > 0 })
	}
	same := func(when string, got callResult) {
		t.Helper()
		if got.reply != want.reply || code(got.err) != code(want.err) {
			t.Errorf("asked %s: %v, want %v", when, got, want)
		}
	}
	if got := <-first; code(got.err) != sup.CodeOutcomeUnknown { // no leader may have been there to record the answer
		same("first", got)
	}
	for range 2 {
		same("again meanwhile", <-again)
	}
	for range 2 {
		same("again afterwards", <-keyed(ctx, "k", "desk.hold", `"once"`, others...))
	}
	if n := o.count("once"); n != 1 {
		t.Errorf("it was carried out %d times", n)
	}
	if got := <-keyed(ctx, "k2", "desk.effect", `"once"`, others[0]); got.reply != `"a1"` || o.count("once") != 2 {
		t.Errorf("under another key: %+v, carried out %d times", got, o.count("once"))
	}
}

// lost returns the nodes lost so far, except the given one.
func (c *cluster) lost(but sup.NodeName) (names []sup.NodeName) {
	c.t.Helper()
	leader, _ := c.leaderAndOthers()
	a, err := backend.Of(leader).Read(context.Background(), backend.Query{Kind: backend.QueryEvents})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, e := range a.Events {
		if e.Type == sup.EventNodeFailureDetected && e.Node != but {
			names = append(names, e.Node)
		}
	}
	return names
}

// If the delivering node is lost during a call, every retry immediately gets an unknown outcome. If
// only the client disconnects, the node completes the call.
func TestRule_S36_CallWhoseNodeIsLostIsNotRepeated(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		o := newOffice()
		c := o.cluster(t, 3, 2)
		c.start("n1", "n2", "n3", "a1", "a2")
		c.ready()
		ctx := bounded(t, await.Timeout)
		if _, err := backend.Of(c.nodes["n1"]).Do(ctx, startSupervisor(deskOn("w", "a1")), ""); err != nil {
			t.Fatal(err)
		}
		away, leave := context.WithCancel(ctx)
		left := keyed(away, "left", "desk.hold", `"left"`, c.nodes["n2"])
		<-o.held
		leave()
		if got := <-left; code(got.err) != sup.CodeOutcomeUnknown {
			t.Errorf("a client that leaves: %+v", got)
		}
		o.letGo <- struct{}{}
		if got := <-keyed(ctx, "left", "desk.hold", `"left"`, c.nodes["n3"]); got != (callResult{reply: `"a1"`}) || o.count("left") != 1 {
			t.Errorf("asked again: %+v, carried out %d times", got, o.count("left"))
		}
		keyed(ctx, "lost", "desk.hold", `"lost"`, c.nodes["a2"])
		<-o.held
		again := keyed(ctx, "lost", "desk.hold", `"lost"`, c.nodes["n1"], c.nodes["n3"])
		c.stop("a2")
		for range 2 {
			if got := <-again; code(got.err) != sup.CodeOutcomeUnknown || !strings.Contains(got.err.Error(), "node a2 was lost while delivering") {
				t.Errorf("asked again: %+v", got)
			}
		}
		close(o.letGo)
		c.start("a2")
		if got := <-keyed(ctx, "lost", "desk.hold", `"lost"`, c.nodes["a2"]); code(got.err) != sup.CodeOutcomeUnknown {
			t.Errorf("asked again afterwards: %+v", got)
		}
		if n := o.count("lost"); n != 1 {
			t.Errorf("it was carried out %d times", n)
		}
	})
}

// A retry gets the original outcome, except that a large reply is returned only once. An unsent
// message frees its key.
func TestRule_S36_RetryReturnsMessageOutcome(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newOffice().cluster(t, 1, 0)
		c.start("n1")
		c.ready()
		ctx := bounded(t, await.Timeout)
		n := c.nodes["n1"]
		if _, err := backend.Of(n).Do(ctx, startSupervisor(deskOn("w", "n1")), ""); err != nil {
			t.Fatal(err)
		}
		for i, call := range []struct {
			typ, value string
			code       sup.Code
		}{
			{"desk.fail", `"no ink \ufffd"`, sup.CodeCallFailed},
			{"desk.none", `1`, sup.CodeInvalidSpec},
			{"desk.add", `"x"`, sup.CodeInvalidSpec},
			{"desk.panic", `"oh"`, sup.CodeCallFailed},
		} {
			key := fmt.Sprintf("refused %d", i)
			first, second := <-keyed(ctx, key, call.typ, call.value, n), <-keyed(ctx, key, call.typ, call.value, n)
			if code(first.err) != call.code || first.err.Error() != second.err.Error() {
				t.Errorf("%s: %v, then %v", call.typ, first.err, second.err)
			}
		}
		await.True(t, "the child after its panic", func() bool { child := c.child("w"); return child.RestartCount > 0 && child.Status == sup.StatusRunning })
		if child := c.child("w"); child.RestartCount != 1 {
			t.Errorf("it panicked %d times", child.RestartCount)
		}
		for _, size := range []int{fsm.MaxReply - 2, fsm.MaxReply - 1} {
			key, value := fmt.Sprintf("long %d", size), fmt.Sprint(size)
			if got := <-keyed(ctx, key, "desk.long", value, n); len(got.reply) != size+2 {
				t.Errorf("an answer of %d bytes: %d, %v", size, len(got.reply), got.err)
			}
			got := <-keyed(ctx, key, "desk.long", value, n)
			if kept := size+2 <= fsm.MaxReply; kept && len(got.reply) != size+2 ||
				!kept && (code(got.err) != sup.CodeOutcomeUnknown || !strings.Contains(got.err.Error(), "its reply of 65537 bytes was not kept")) {
				t.Errorf("an answer of %d bytes again: %d, %v", size+2, len(got.reply), got.err)
			}
		}
		for range 3 {
			if err := n.CastChild(ctx, inPool("w"), jsonCall("desk.note", "7"), "note"); err != nil {
				t.Error(err)
			}
		}
		if got := <-keyed(ctx, "", "desk.notes", "{}", n); got.reply != "[7]" {
			t.Errorf("notes: %+v", got)
		}
		if err := n.CastChild(ctx, inPool("w"), jsonCall("desk.note", "8"), "note"); code(err) != sup.CodeIdempotencyKeyReused {
			t.Errorf("another cast under the key: %v", err)
		}
		if _, err := backend.Of(n).Do(ctx, fsm.Command{TerminateChild: &fsm.TerminateChild{Key: inPool("w")}}, "note"); code(err) != sup.CodeIdempotencyKeyReused {
			t.Errorf("another request under the key: %v", err)
		}
		if _, err := n.CallChild(ctx, sup.Key{Supervisor: "pool", Child: "\xff"}, jsonCall("desk.add", "1"), 0, "text"); code(err) != sup.CodeInvalidSpec {
			t.Errorf("invalid UTF-8 in the name: %v", err)
		}
		if _, err := n.CallChild(ctx, inPool("w"), jsonCall("desk.fail", "\"\xff\""), 0, "text"); code(err) == "" {
			t.Errorf("invalid UTF-8 in the value: %v", err)
		}
	})
}
