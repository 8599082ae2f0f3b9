package supnodetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/expect"
)

func TestOpenCallDoesNotUseUpTheStopTimeOfChildren(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		longPoll := actor.DefineCall[struct{}, string]("feed.poll")
		feed := actor.New("feed", func(*actor.Context, struct{}) (*struct{}, error) { return new(struct{}), nil })
		actor.OnCall(feed, longPoll, func(c *actor.Context, _ *struct{}, _ struct{}) (string, error) {
			actor.Later[string](c)
			return "", nil
		})
		withoutLimit := supnodetest.Config(func(c *node.Config) { c.ShutdownTimeout = 0 })
		c := supnodetest.Start(t, 1, supnodetest.Agents(1), supnodetest.Behaviors(feed), withoutLimit)
		leaving := c.Node("a1")
		_, err := supervisor.Start(t.Context(), leaving, supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{
			{ID: "remote", Behavior: "feed", Selector: supervisor.OnNode("n1")},
			{ID: "local", Behavior: "feed", Selector: supervisor.OnNode("a1"), ShutdownTimeout: new(supervisor.Of(2 * time.Minute))},
		}})
		expect.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		go longPoll.Call(ctx, leaving.Ref("app", "remote"), struct{}{})
		time.Sleep(time.Second)

		began := time.Now()
		expect.NoError(t, leaving.Leave(t.Context()))
		if took := time.Since(began); took > time.Minute {
			t.Errorf("Leave took %s beside an open call, although its child stopped at once; want about 30s", took)
		}
	})
}
