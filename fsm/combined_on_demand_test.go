package fsm

import (
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{actions: []action{
	onChild(5, placedChild, func(_ *scenario, c *Child) *Command {
		return &Command{Passivate: &Passivate{Key: c.Key, Inc: c.Inc}}
	}),
	onChild(3, func(c *Child) bool { return c.OnDemand }, activateChild),
	onChild(1, anyChild, activateChild),
	onChild(3, placedChild, func(g *scenario, c *Child) *Command {
		alarms := &Alarms{Due: int64(g.s.index), Data: oneOf(g, nil, []byte("alarm"))}
		return &Command{Checkpoint: &Checkpoint{Key: c.Key, Inc: c.Inc, Seq: g.s.index, Alarms: alarms, OnlyAlarms: true, Crashing: g.oneIn(2)}}
	}),
	onChild(1, placedChild, func(g *scenario, c *Child) *Command {
		return &Command{Checkpoint: &Checkpoint{Key: c.Key, Inc: c.Inc, Seq: g.s.index, Delete: true}}
	}),
	onChild(1, anyChild, func(_ *scenario, c *Child) *Command {
		return &Command{Checkpoint: &Checkpoint{Key: c.Key, Alarms: &Alarms{}, OnlyAlarms: true, IfAlarms: []byte("alarm")}}
	}),
	onChild(2, placedChild, func(g *scenario, c *Child) *Command {
		unreadable := g.s.has(feature.LastingState)
		return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitError, Unfit: true, Unreadable: unreadable}}
	}),
	{2, func(g *scenario) *Command {
		rec := g.anySupervisor()
		if rec == nil {
			return nil
		}
		k := sup.Key{Supervisor: rec.Name, Child: oneOf[sup.ChildID](g, "alice", "bob", "child_3")}
		return g.request(Command{Activate: &Activate{Key: k, Create: true, Args: subset(g, [][]byte{[]byte(`"x"`)})}})
	}},
	{2, failKey},
}, invariant: keysAreIsolated})

func isKey(c *Child) bool { return c.Key.Child == "alice" || c.Key.Child == "bob" }

// failKey creates a key, may stop and restart it or its supervisor, and lets it fail repeatedly. Such a
// chain is too long to occur by chance.
func failKey(g *scenario) *Command {
	k := sup.Key{Supervisor: appName, Child: "alice"}
	settle := func(commands ...Command) {
		for _, c := range commands {
			for n := 0; n < 20 && g.makeProgress(); n++ {
			}
			g.submit(0, g.request(c))
		}
	}
	if rec := g.s.Supervisor(appName); rec == nil || !rec.hasTemplate() {
		return nil
	}
	settle(Command{Activate: &Activate{Key: k, Create: true}})
	settle(oneOf(g, nil,
		[]Command{{StopChild: &StopChild{Key: k}}, {RestartChild: &RestartChild{Key: k}}},
		[]Command{{StopSupervisor: &StopSupervisor{Name: appName}}, {ResumeSupervisor: &ResumeSupervisor{Name: appName}}})...)
	for range 4 {
		if c := g.s.Child(k); c != nil && !c.Inc.IsZero() {
			kind := ReportEnded
			if c.Phase == Placed {
				kind = ReportInitFailed
			}
			g.submit(0, &Command{Report: &Report{Key: k, Inc: c.Inc, Kind: kind, Reason: sup.ExitError}})
		}
	}
	return nil
}

// keysAreIsolated checks that no report about a key stops its supervisor, and that no start waits for a key (S15).
func keysAreIsolated(g *scenario, e Entry) func(Applied) {
	waitsForKey := func() bool {
		sv := g.s.supervisors.Get(appName)
		return sv != nil && sv.record.starting() &&
			slices.ContainsFunc(ordered.Rows(&sv.children), func(c *Child) bool { return c != nil && isKey(c) && !c.Started() })
	}
	if !g.s.has(feature.IsolatedKeys) || waitsForKey() { // Not judged: a resume that began before the upgrade.
		return nil
	}
	mayStop := len(e.Commands) == 0 || slices.ContainsFunc(e.Commands, func(c Command) bool {
		if c.Report == nil || c.Report.Key.Supervisor != appName {
			return true
		}
		child := g.s.Child(c.Report.Key)
		return child == nil || !isKey(child) || g.s.Supervisor(appName).stopping()
	})
	return func(Applied) {
		if waitsForKey() {
			g.Fatal("the start of the supervisor waits for a key")
		}
		if rec := g.s.Supervisor(appName); !mayStop && (rec == nil || rec.stopping() || rec.Status == sup.StatusStopped) {
			g.Fatal("a key has stopped its supervisor")
		}
	}
}

func activateChild(g *scenario, c *Child) *Command {
	return g.request(Command{Activate: &Activate{Key: c.Key}})
}
