package fsm

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// restartWorld has the agent a1 and the given servers.
func restartWorld(t *testing.T, servers ...sup.NodeName) *world {
	w := newWorld(t)
	for _, n := range servers {
		r := w.registration(n)
		r.Voter = true
		w.apply(Command{Register: r})
	}
	w.register("a1")
	return w
}

// restartStep applies the next step of a node's restart.
func (w *world) restartStep(name sup.NodeName, c RestartStep) Result {
	n := w.s.Node(name)
	c.Node, c.Session, c.Seq = name, n.Session, n.RestartSeq+1
	return w.apply(Command{RestartStep: &c}).Results[0]
}

func (w *world) announce(n sup.NodeName) Result {
	return w.restartStep(n, RestartStep{Announce: &Restarting{Version: "v2", Level: format.Version}})
}

func TestU2RestartsThatWouldCostTheQuorumAreRefused(t *testing.T) {
	down := func(w *world, n sup.NodeName) {
		w.apply(Command{NodeDown: &NodeDown{Node: n, Session: w.s.Node(n).Session}})
	}
	announce := func(w *world, n sup.NodeName) { w.announce(n) }
	leave := func(w *world, n sup.NodeName) {
		w.apply(Command{Leave: &Leave{Node: n, Session: w.s.Node(n).Session, Paced: true}})
	}
	one, three := []sup.NodeName{"n1"}, []sup.NodeName{"n1", "n2", "n3"}
	for _, c := range []struct {
		servers     []sup.NodeName
		before      func(*world, sup.NodeName)
		other, node sup.NodeName
		want        string
	}{
		{three, announce, "n2", "n1", "n2 is restarting"},
		{three, announce, "n2", "a1", ""},
		{three, announce, "a1", "n1", ""},
		{three, down, "n2", "n1", "no quorum"},
		{three, down, "n2", "a1", ""},
		{three, leave, "n2", "n1", "no quorum"},
		{three, leave, "a1", "a1", "leaving"},
		{one, down, "a1", "n1", ""},
		{one, announce, "a1", "n1", "a1 is restarting"},
		{one, announce, "n1", "a1", "n1 is restarting"},
	} {
		w := restartWorld(t, c.servers...)
		c.before(w, c.other)
		got := ""
		if p := w.announce(c.node).Problem; p != nil {
			got = p.Detail
		}
		switch {
		case !strings.Contains(got, c.want) || (got == "") != (c.want == ""):
			t.Errorf("restarting %s of %v after %s: got the refusal %q, want %q",
				c.node, c.servers, c.other, got, c.want)
		case w.s.Node(c.node).Restarting() != (got == ""):
			t.Errorf("restarting %s of %v after %s: Restarting() = %t, want %t",
				c.node, c.servers, c.other, w.s.Node(c.node).Restarting(), got == "")
		}
	}
}

func TestU2BothBinariesMustSupportTheStateVersion(t *testing.T) {
	w := restartWorld(t, "n1")
	if r := w.restartStep("n1", RestartStep{Announce: &Restarting{Level: format.Version - 1}}); r.Status != Refused {
		t.Errorf("a binary that cannot read the state: %+v", r)
	}
	newer := w.registration("a1")
	newer.Level++
	w.apply(Command{Register: newer})
	w.announce("a1")
	if older := w.s.Older(format.Version + 1); len(older) != 2 {
		t.Errorf("an upgrade during the downgrade of a1 is blocked only by %v", older)
	}
}

func TestU5ResumeEndsTheRestartAndTheExtension(t *testing.T) {
	for _, failure := range []string{"", "no binary"} {
		w := restartWorld(t, "n1")
		w.announce("a1")
		w.restartStep("a1", RestartStep{Extend: 30e9})
		w.reboot()
		n := w.s.Node("a1")
		if want := w.s.Clock() + (Lease{TTL: 30e9}).Wait(); n.ExtendedUntil != want || n.Restart.Status != sup.RestartExecuting {
			t.Errorf("extended until %d, want %d: %+v", n.ExtendedUntil, want, n.Restart)
		}
		late := RestartStep{Node: n.Name, Session: n.Session, Seq: n.RestartSeq, Extend: 30e9}
		w.restartStep("a1", RestartStep{Resume: &Resumed{Failure: failure, Tags: []Tag{{"zone", "b"}}, Level: format.Version}})
		if r := w.apply(Command{RestartStep: &late}).Results[0]; r.Status != Stale {
			t.Errorf("a late step: %+v", r)
		}
		want := sup.NodeRestart{Attempt: 1, Status: sup.RestartDone, Version: "v2", Reason: failure}
		if failure != "" {
			want.Status = sup.RestartFailed
		}
		now := w.s.Node("a1")
		switch _, tagged := now.Tag("zone"); {
		case *now.RestartInfo() != want:
			t.Errorf("failure %q: RestartInfo() = %+v, want %+v", failure, *now.RestartInfo(), want)
		case now.ExtendedUntil != 0:
			t.Errorf("failure %q: ExtendedUntil = %v, want 0", failure, now.ExtendedUntil)
		case now.Session != n.Session:
			t.Errorf("failure %q: the session is %v, want %v as before", failure, now.Session, n.Session)
		case tagged != (failure == ""):
			t.Errorf("failure %q: the node has the tag zone = %t, want %t", failure, tagged, failure == "")
		}
	}
}

func TestP2RestartInPlaceRecordsTheLoopbackInterface(t *testing.T) {
	w := restartWorld(t, "n1")
	w.announce("a1")
	w.restartStep("a1", RestartStep{Resume: &Resumed{Level: format.Version, Loopback: 7}})
	w.reboot()
	if got := w.s.Node("a1").Loopback; got != 7 {
		t.Errorf("the record has the interface %d", got)
	}
}

func TestU1StepOfPreviousSessionIsStale(t *testing.T) {
	w := restartWorld(t, "n1")
	late := RestartStep{Node: "a1", Session: w.s.Node("a1").Session, Seq: 1, Extend: 30e9}
	w.register("a1")
	if r := w.apply(Command{RestartStep: &late}).Results[0]; r.Status != Stale || w.s.Node("a1").ExtendedUntil != 0 {
		t.Errorf("the step returned %+v and left %s", r, compact(w.s.Node("a1")))
	}
}

func TestCrashReportKeepsTheSessionAndUpdatesTheNode(t *testing.T) {
	w := restartWorld(t, "n1")
	before := w.s.Node("a1").Session
	w.restartStep("a1", RestartStep{Resume: &Resumed{Crash: "crash 1", Tags: []Tag{{"zone", "b"}}, Level: format.Version}})
	n := w.s.Node("a1")
	if _, tagged := n.Tag("zone"); !tagged || n.Session != before || n.Restart != nil {
		t.Errorf("after the report, the node is %+v; want the session %v, the tag zone and no restart", n, before)
	}
}
