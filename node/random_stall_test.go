package node

import (
	"cmp"
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	sup "github.com/supnode/supnode/supervisor"
)

// A follower keeps its lease and its children while its disk hangs. They must still learn that an actor has moved
// between two other nodes, and reach it.
func TestServerWithAHungDiskGetsEventsAndFindsActors(t *testing.T) {
	t.Parallel()
	tune := func(p *profile) {
		withDefaultLease(p)
		p.moreBehaviors = new(whole).tree().behaviors
	}
	l := runVirtual(t, 1, "", tune, func(c *randomCluster) {
		leader, followers := c.roles()
		place := func(on *host) {
			child := webSpec("web", 0)
			child.Selector = sup.OnNode(on.name)
			if _, err := leader.running().ApplyManifest(c.ctx, sup.Spec{Name: "app", Children: []sup.ChildSpec{child}}); err != nil {
				c.fail("apply: %v", err)
			}
			time.Sleep(defaultTTL)
		}
		n := followers[0].running()
		var lastStart atomic.Value
		defer n.OnLifecycleEvent(func(e sup.Event) {
			if e.Child == "web" && e.Type != sup.EventChildStopped {
				lastStart.Store(cmp.Or(e.ToNode, e.Node))
			}
		})()
		call := func() error {
			ctx, cancel := context.WithTimeout(c.ctx, actor.DefaultCallTimeout)
			defer cancel()
			return failureOnly(versionCall.Call(ctx, n.Ref("app", "web"), struct{}{}))
		}
		place(followers[1])
		if err := call(); err != nil {
			c.fail("before the fault: %v", err)
		}
		followers[0].hung.Store(true)
		defer followers[0].hung.Store(false)
		place(leader)
		if err := call(); err != nil || lastStart.Load() != leader.name {
			c.fail("the actor has moved to %s; its last event names %v, and a call returns %v", leader.name, lastStart.Load(), err)
		}
	})
	if l.violation != "" {
		t.Error(l.violation)
	}
}
