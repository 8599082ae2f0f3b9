package leader

import (
	"slices"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

func (w *world) restartStep(n sup.NodeName, c fsm.RestartStep) {
	w.serial++
	c.Node, c.Session, c.Seq = n, w.session[n], w.serial
	w.from(n, lease.FromAgent{RestartStep: &c})
}

func (w *world) announce(n sup.NodeName) {
	w.restartStep(n, fsm.RestartStep{Announce: &fsm.Restarting{Level: format.Version}})
	w.settle()
}

func (w *world) resume(n sup.NodeName) {
	w.restartStep(n, fsm.RestartStep{Resume: &fsm.Resumed{Behaviors: w.st.Node(n).Behaviors, Level: format.Version}})
	w.settle()
}

func TestU3RestartMovesActorsThenStopsTheRestInOrder(t *testing.T) {
	w := commanders(t)
	w.m.cfg.OrderedShutdown = true
	pinned, preferred := sup.OnNode("n2"), &sup.Selector{Kind: sup.SelectNode, Node: "n2", Fallback: sup.SelectLeastLoaded}
	s := sup.Spec{Name: "app", Children: []sup.ChildSpec{
		{ID: "first", Behavior: "job", Selector: pinned},
		{ID: "second", Behavior: "job", Selector: pinned},
		{ID: "movable", Behavior: "job", Selector: preferred},
		{ID: "command", Behavior: "exec", Selector: preferred, Args: sup.Args(sup.ExecArgs{Command: "/db"})},
	}}
	w.ask(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: s.WithDefaults()}})
	w.settle()
	w.running()
	w.seen()
	w.announce("n2")
	for _, id := range []string{"movable", "second", "first"} {
		w.run(second / 10)
		stops := w.stops(w.seen(), "n2")
		w.want(len(stops) > 0 && !slices.ContainsFunc(stops, func(s lease.Stop) bool {
			return s.Key != key("app", id) || s.InPlace == (id == "movable")
		}), "stops %+v, want %s", stops, id)
		if id == "movable" {
			w.report(stops[0].Key, fsm.ReportMoved, sup.ExitShutdown)
			w.settle()
			w.running()
		} else {
			w.from("n2", lease.FromAgent{Stopped: []lease.Held{{Key: stops[0].Key, Inc: stops[0].Inc}}})
		}
	}
	w.run(second)
	w.want(len(w.stops(w.seen(), "n2")) == 0 && w.node(key("app", "movable")) != "n2", "the command was stopped, or the actor has not moved")
}

func TestU2PinnedChildWaitsForRestartingNode(t *testing.T) {
	w := commanders(t)
	w.announce("n2")
	w.ask(start("app", sup.OnNode("n2"), "a"))
	w.run(second)
	c := w.st.Child(key("app", "a"))
	w.want(c != nil && c.Wants && c.PendingReason == "",
		"app/a is %+v while its node restarts, want it waiting without a pending reason", c)
	w.resume("n2")
	w.want(w.node(key("app", "a")) == "n2", "it was not placed after the restart")
}

func TestU4ExtensionOutlastsItsLeaderUntilResume(t *testing.T) {
	for _, resumes := range []bool{false, true} {
		w := commanders(t)
		w.announce("n2")
		w.restartStep("n2", fsm.RestartStep{Extend: 30 * second})
		w.settle()
		w.lead()
		w.ready("n2")
		if resumes {
			w.resume("n2")
		}
		w.run(38 * second)
		w.want(w.st.Node("n2").Live() != resumes, "resumed: %t; n2 is %s after 38 s", resumes, w.st.Node("n2").Status)
		w.run(second)
		w.want(!w.st.Node("n2").Live(), "n2 outlives its extension")
	}
}

// restartReplies returns the answers to a node's restart steps since the last call of seen.
func (w *world) restartReplies(n sup.NodeName) (replies []lease.RestartReply) {
	for _, f := range w.frames(w.seen(), n) {
		if f.RestartStep != nil {
			replies = append(replies, *f.RestartStep)
		}
	}
	return replies
}

func TestU4NoExtensionAfterNodeDownIsProposed(t *testing.T) {
	for _, timesOut := range []bool{false, true} {
		w := commanders(t)
		w.announce("n2")
		w.seen()
		w.restartStep("n2", fsm.RestartStep{Extend: 30 * second})
		if timesOut {
			w.advance(w3 + ms)
			w.want(w.m.members["n2"].down, "the session has not timed out")
		}
		w.commit()
		replies := w.restartReplies("n2")
		w.want((len(replies) == 0) == timesOut, "NodeDown is proposed: %t; the agent got %+v", timesOut, replies)
	}
}

func TestU4ExtensionThatApplyIgnoredIsNotGranted(t *testing.T) {
	w := commanders(t)
	w.restartStep("n2", fsm.RestartStep{Extend: int64(fsm.MaxLeaseTTL) + 1})
	w.settle()
	replies := w.restartReplies("n2")
	w.want(w.st.Node("n2").ExtendedUntil == 0 && len(replies) == 0, "the agent got %+v", replies)
}

func TestU4OnlyServerWaitsForExtensionsThatCoverItsOwn(t *testing.T) {
	w := newWorld(t)
	server := w.registration("n1")
	server.Voter = true
	w.session["n1"] = w.apply(fsm.Entry{Commands: []fsm.Command{{Register: server}}}).Results[0].Session
	w.member("n2")
	w.lead()
	w.ready("n1", "n2")
	w.announce("n1")
	for _, agent := range []int64{10 * second, 30 * second} {
		w.restartStep("n2", fsm.RestartStep{Extend: agent})
		w.settle()
		w.restartStep("n1", fsm.RestartStep{Extend: 30 * second})
		w.settle()
		extended := w.st.Node("n1").ExtendedUntil != 0
		w.want(extended == (agent == 30*second), "the agent has %d s; the server's lease is extended: %t", agent/second, extended)
	}
}

func TestU3OrderedStopsFollowTheRunOfAnActor(t *testing.T) {
	w := commanders(t)
	w.m.cfg.OrderedShutdown = true
	s := sup.Spec{Name: "app", Selector: sup.OnNode("n2"), Children: []sup.ChildSpec{
		{ID: "first", Behavior: "job"}, {ID: "second", Behavior: "job"},
		{ID: "run", Behavior: "job", Schedule: &sup.Schedule{Cron: "@daily"}},
	}}
	for _, c := range []fsm.Command{
		{StartSupervisor: &fsm.StartSupervisor{Spec: s.WithDefaults()}},
		{ControlSchedule: &fsm.ControlSchedule{Key: key("app", "run"), Action: sup.ScheduleRun}},
	} {
		w.ask(c)
		w.settle()
		w.running()
	}
	w.announce("n2")
	w.run(second / 10)
	w.want(len(w.stops(w.seen(), "n2")) == 0, "an actor was stopped during the run")
	w.report(key("app", "run"), fsm.ReportEnded, sup.ExitNormal)
	w.run(second)
	stops := w.stops(w.seen(), "n2")
	w.want(len(stops) > 0 && !slices.ContainsFunc(stops, func(s lease.Stop) bool { return s.Key.Child != "second" }), "stops %+v", stops)
}
