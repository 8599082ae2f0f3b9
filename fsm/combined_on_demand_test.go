package fsm

import sup "github.com/supnode/supnode/supervisor"

var _ = addFeature(combinedFeature{actions: []action{
	onChild(5, placedChild, func(_ *scenario, c *Child) *Command {
		return &Command{Passivate: &Passivate{Key: c.Key, Inc: c.Inc}}
	}),
	onChild(3, func(c *Child) bool { return c.OnDemand }, activateChild),
	onChild(1, anyChild, activateChild),
	onChild(3, placedChild, func(g *scenario, c *Child) *Command {
		alarms := &Alarms{Due: int64(g.s.index), Data: oneOf(g, nil, []byte("alarm"))}
		return &Command{Checkpoint: &Checkpoint{Key: c.Key, Inc: c.Inc, Seq: g.s.index, Alarms: alarms, OnlyAlarms: true}}
	}),
	onChild(2, placedChild, func(_ *scenario, c *Child) *Command {
		return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitError, Unfit: true}}
	}),
	{2, func(g *scenario) *Command {
		rec := g.anySupervisor()
		if rec == nil {
			return nil
		}
		k := sup.Key{Supervisor: rec.Name, Child: oneOf[sup.ChildID](g, "alice", "bob", "child_3")}
		return g.request(Command{Activate: &Activate{Key: k, Create: true, Args: subset(g, [][]byte{[]byte(`"x"`)})}})
	}},
}})

func activateChild(g *scenario, c *Child) *Command {
	return g.request(Command{Activate: &Activate{Key: c.Key}})
}
