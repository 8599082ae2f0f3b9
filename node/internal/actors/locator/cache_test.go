package locator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/consensus/wakeup"
	"github.com/supnode/supnode/node/internal/lifetime"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// agentNode has no replica and always finds incarnation 7.
type agentNode struct{ Node }

func (agentNode) Replica() *replica.Replica { return nil }
func (agentNode) ReadPlace(context.Context, sup.Key, bool) (Place, uint64, error) {
	return Place{Status: sup.StatusRunning, Node: "n2", Addr: "n2:1", Incarnation: 7}, 0, nil
}

func TestAgentCacheInvalidation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(agentNode{}, peers.NewBook(nil, nil), &wakeup.Children{}, lifetime.New("a1", nil))
		defer l.Close()
		k := actor.RefTo("pool", "w").Key()
		for name, c := range map[string]struct {
			event  func()
			cached bool
		}{
			"miss of an older incarnation": {func() { l.Missed(k, 6) }, true},
			"miss":                         {func() { l.Missed(k, 7) }, false},
			"expiry":                       {func() { time.Sleep(cacheTTL) }, false},
		} {
			if at, err := l.Ask(t.Context(), k); err != nil || at.Addr != "n2:1" {
				t.Fatal(at, err)
			}
			c.event()
			if _, cached := l.Known(k); cached != c.cached {
				t.Errorf("%s: cached = %t", name, cached)
			}
		}
	})
}
