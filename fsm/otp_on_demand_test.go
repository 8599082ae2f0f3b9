package fsm

import (
	"fmt"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// newAccounts returns a supervisor whose children alice and bob run on demand.
func newAccounts(t *testing.T, version int, options string) *player {
	p := newPlayer(t, version)
	p.register("n1", "exec", "job")
	p.register("n2", "exec", "job")
	p.run("start app strategy=simple_one_for_one " + options)
	for _, id := range []sup.ChildID{"alice", "bob"} {
		p.ask(Command{Activate: &Activate{Key: key("app", id), Create: true}})
	}
	p.run("finish")
	return p
}

func (p *player) status(id sup.ChildID) sup.Status {
	if c := p.s.Child(key("app", id)); c != nil {
		return c.Status(p.s.Clock())
	}
	return "removed"
}

func TestOnDemandChildHasItsOwnRestartWindow(t *testing.T) {
	for _, limit := range []string{"max=0/5s", "max=1/5s"} {
		for version, want := range map[int]string{3: "removed removed", 4: "backoff running"} {
			p := newAccounts(t, version, "template=:permanent "+limit)
			p.run("ended app/alice error | finish")
			if p.status("alice") == sup.StatusRunning {
				p.run("ended app/alice error | finish")
			}
			p.want(fmt.Sprint(limit, " at version ", version), fmt.Sprint(p.status("alice"), " ", p.status("bob")), want)
		}
	}
}

func TestChildWaitsForNodeThatCanReadItsState(t *testing.T) {
	alice := key("app", "alice")
	refuse := func(p *player, kind ReportKind) {
		p.apply(Command{Report: &Report{Key: alice, Inc: p.s.Child(alice).Inc, Kind: kind, Reason: sup.ExitError, Detail: "newer", Unfit: true}})
	}
	for _, restart := range []string{"permanent", "temporary"} {
		for _, kind := range []ReportKind{ReportInitFailed, ReportEnded} {
			p := newAccounts(t, 4, "max=0/5s template=:"+restart)
			p.run("keep app/alice 7")
			if kind == ReportInitFailed {
				p.run("restart app/alice | ended app/alice shutdown | leader")
				refuse(p, kind) // the other node is tried at once
				p.run("leader")
			}
			refuse(p, kind)
			p.want(fmt.Sprint(restart, " ", kind), p.status("alice"), "backoff")
			p.want("last exit", p.s.Child(alice).LastExit.Detail, "newer")
			p.want("counted restarts", p.s.Supervisor("app").TotalRestarts, "0")
			p.wantCheckpoints("app/alice=7")
		}
	}
}

func TestUnreadableStateIsNoCrashInAGroup(t *testing.T) {
	b := key("app", "b")
	for _, c := range []struct{ strategy, restart, restarted string }{
		{"one_for_all", "permanent", "a b c"}, {"rest_for_one", "transient", "b c"}, {"one_for_all", "temporary", "b"},
	} {
		p := newPlayer(t, 4)
		p.register("n1", "exec", "job")
		p.run("start app a b:" + c.restart + "!job c max=0/5s strategy=" + c.strategy + " | finish | keep app/b 7")
		for range 2 { // the second refusal overtakes the Running report
			p.apply(Command{Report: &Report{Key: b, Inc: p.s.Child(b).Inc, Kind: ReportEnded, Reason: sup.ExitError, Unfit: true}})
			p.run("finish")
			p.want(c.restart, p.status("b"), "backoff")
			p.run("advance 2s | leader")
		}
		p.run("finish")
		var restarted []string
		for child := range p.s.supervisors.Get("app").children.All() {
			if p.want("status", p.status(child.Key.Child), "running"); child.RestartCount > 0 {
				restarted = append(restarted, string(child.Key.Child))
			}
		}
		p.want("restarted", restarted, "["+c.restarted+"]")
		p.want("counted restarts", p.s.Supervisor("app").TotalRestarts, "0")
		p.wantCheckpoints("app/b=7")
	}
}

func TestFullRequestTableRefusesMessagesAndKeepsResults(t *testing.T) {
	p := newAccounts(t, 4, "template=:permanent")
	claim := func(k string, to sup.Key) Command {
		return Command{Request: &Request{Key: k, Hash: []byte{1}}, Deliver: &Deliver{Key: to, Node: "n1", Claim: 1}}
	}
	index := p.s.Index()
	apply := func(c Command) Result { // without the checks of p, which would copy every reply
		index++
		return p.s.Apply(index, Entry{Commands: []Command{c}}).Results[0]
	}
	const count = MaxReplies/MaxReply + 1
	for i := range count {
		apply(claim(fmt.Sprint(i), key("app", "alice")))
	}
	reply := make([]byte, MaxReply)
	for i := range count {
		apply(Command{Delivered: &Delivered{Request: fmt.Sprint(i), Claim: 1, Outcome: &Outcome{Reply: reply}}})
	}
	if r := apply(claim("0", key("app", "alice"))); r.Outcome == nil || len(r.Outcome.Reply) != MaxReply {
		t.Error("the first reply was evicted")
	}
	switch r := apply(claim("new", key("app", "alice"))); {
	case r.Problem == nil || r.Problem.Code != sup.CodeBusy:
		t.Errorf("a new message to a full table: got %+v, want %s", r, sup.CodeBusy)
	case p.s.requests.get("new") != nil:
		t.Error("the refused message is in the request table, want its key unused")
	}
	if r := apply(claim("operator", sup.Key{})); r.Status != Pending {
		t.Errorf("an operator's request: got %+v", r)
	}
}

func TestLargeRepliesGiveWayButKeepTheirKeys(t *testing.T) {
	s := newAccounts(t, 13, "template=:permanent").s
	claim := func(k string) Result {
		c := Command{Request: &Request{Key: k}, Deliver: &Deliver{Key: key("app", "alice"), Node: "n1", Claim: 1}}
		return s.Apply(s.Index()+1, Entry{Commands: []Command{c}}).Results[0]
	}
	deliver := func(k string, reply []byte) {
		if r := claim(k); r.Status != Pending {
			t.Fatalf("the message %s: got %+v, want it admitted", k, r)
		}
		s.Apply(s.Index()+1, Entry{Commands: []Command{{Delivered: &Delivered{Request: k, Claim: 1, Outcome: &Outcome{Reply: reply}}}}})
	}
	large := make([]byte, MaxReply)
	deliver("payment", large[:64])
	deliver("oldest", large[:65])
	for i := range MaxReplies / MaxReply {
		deliver(fmt.Sprint(i), large)
	}
	deliver("newest", large)
	for k, want := range map[string][2]int{"payment": {64, 0}, "oldest": {0, 65}, "newest": {MaxReply, 0}} {
		if o := claim(k).Outcome; o == nil || [2]int{len(o.Reply), o.Unkept} != want {
			t.Errorf("a retry of %s did not get %d bytes of reply and %d dropped ones", k, want[0], want[1])
		}
	}
}

func TestKeysOfNodesDoNotEvictKeysOfClients(t *testing.T) {
	q := newRequests()
	for i := range 20 {
		q.keep(&request{Key: fmt.Sprint(i), Own: i >= 5, Born: int64(i), Outcome: &Outcome{}})
	}
	if q.expire(0, 10, 5); q.client.Len() != 5 || q.len() != 10 {
		t.Errorf("%d outcomes are left, %d of them clients'", q.len(), q.client.Len())
	}
}

func TestAlarmsAndStateAreWrittenIndependently(t *testing.T) {
	p, alice := newAccounts(t, 4, "template=:permanent!job"), key("app", "alice")
	due := func(at int64) *Alarms { return &Alarms{Due: at, Data: []byte("x")} }
	for _, step := range []struct {
		write Checkpoint
		want  string
	}{
		{Checkpoint{Alarms: due(1), OnlyAlarms: true}, `"" true &{1 [120]}`},
		{Checkpoint{State: []byte("a")}, `"a" false &{1 [120]}`},
		{Checkpoint{Alarms: &Alarms{}, OnlyAlarms: true}, `"a" false <nil>`},
		{Checkpoint{State: []byte("b"), Alarms: due(2)}, `"b" false &{2 [120]}`},
	} {
		step.write.Key, step.write.Inc = alice, p.s.Child(alice).Inc
		p.apply(Command{Checkpoint: &step.write})
		kept := p.s.Child(alice).Kept
		p.want("checkpoint", fmt.Sprintf("%q %v %v", kept.State, kept.NoState, kept.Alarms), step.want)
	}
	p.ask(Command{Passivate: &Passivate{Key: alice, Inc: p.s.Child(alice).Inc}})
	p.run("finish | stop app | finish | reboot | resume app | finish")
	p.want("wake time after a resume", fmt.Sprint(p.s.Child(alice).WakeAt()), "2 true")
	p.run("halt app/alice")
	p.want("wake time after an operator's stop", fmt.Sprint(p.s.Child(alice).WakeAt()), "0 false")
}

func TestKeyStaysIsolatedAfterStopAndRestart(t *testing.T) {
	for version, want := range map[int]string{4: "removed removed", 5: "backoff running"} {
		p := newAccounts(t, version, "template=:permanent max=1/5s")
		p.run("halt app/alice | finish | restart app/alice | finish")
		p.run("ended app/alice error | finish | ended app/alice error | finish")
		p.want(fmt.Sprint("version ", version), fmt.Sprint(p.status("alice"), " ", p.status("bob")), want)
	}
}

func TestKeyThatCannotStartDoesNotFailResume(t *testing.T) {
	alice := key("app", "alice")
	for version, want := range map[int]string{4: "stopped removed", 5: "running running"} {
		p := newAccounts(t, version, "template=:permanent max=1/5s")
		p.run("keep app/alice 7 | stop app | finish | resume app | leader")
		p.apply(Command{Report: &Report{Key: alice, Inc: p.s.Child(alice).Inc, Kind: ReportInitFailed, Reason: sup.ExitError}})
		p.run("finish")
		p.want(fmt.Sprint("version ", version), fmt.Sprint(p.s.Supervisor("app").Status, " ", p.status("bob")), want)
		p.wantCheckpoints("app/alice=7")
	}
}

func TestAnnouncedCrashIsNotCounted(t *testing.T) {
	for _, strategy := range []string{"one_for_one", "one_for_all"} {
		p, a := newPlayer(t, 5), key("app", "a")
		p.register("n1", "exec", "job")
		p.run("start app a!job b max=0/5s strategy=" + strategy + " | finish")
		for range 3 {
			p.apply(Command{Checkpoint: &Checkpoint{Key: a, Inc: p.s.Child(a).Inc, Crashing: true}})
			p.run("keep app/a 7 | ended app/a error | finish") // Terminate may save again
			p.want("within a second of its start", p.status("a"), "backoff")
			p.run("advance 1s | finish")
			p.want(strategy, fmt.Sprint(p.status("a"), " ", p.status("b")), "running running")
		}
		p.run("keep app/a 8 | ended app/a error | finish")
		p.want("after an ordinary crash", p.s.Supervisor("app").Status, "stopped")
	}
}

func TestOnlyTheCurrentIncarnationDeletesItsChild(t *testing.T) {
	p, alice := newAccounts(t, 5, "template=:permanent!job"), key("app", "alice")
	old := p.s.Child(alice).Inc
	p.run("keep app/alice 7 | restart app/alice | finish")
	p.apply(Command{Checkpoint: &Checkpoint{Key: alice, Inc: old, Delete: true}})
	p.want("after a stale deletion", p.status("alice"), "running")
	p.apply(Command{Checkpoint: &Checkpoint{Key: alice, Inc: p.s.Child(alice).Inc, Seq: 1 << 40, Delete: true}})
	p.run("stop app | finish | resume app | finish")
	p.want("status", fmt.Sprint(p.status("alice"), " ", p.status("bob")), "removed running")
	p.wantCheckpoints("")
}

func TestClientReplacesAlarmsOnlyWithoutIncarnation(t *testing.T) {
	p, alice := newAccounts(t, 5, "template=:permanent!job"), key("app", "alice")
	p.apply(Command{Checkpoint: &Checkpoint{Key: alice, Inc: p.s.Child(alice).Inc, Alarms: &Alarms{Data: []byte("x")}}})
	cancel := func(read string) string {
		p.apply(Command{Checkpoint: &Checkpoint{Key: alice, Alarms: &Alarms{}, OnlyAlarms: true, IfAlarms: []byte(read)}})
		return string(p.s.Child(alice).Kept.Alarms.Bytes())
	}
	p.want("while running", cancel("x"), "x")
	p.run("halt app/alice | finish")
	p.want("after another write", cancel("y"), "x")
	p.want("while stopped", cancel("x"), "")
}

// A passive key adopts a changed template later than its siblings, and must then be indexed like them.
func TestPassiveKeyAdoptsPublishedPortOfTemplate(t *testing.T) {
	alice := key("app", "alice")
	for _, adopt := range []Command{{Activate: &Activate{Key: alice}}, {StopChild: &StopChild{Key: alice}}} {
		p := newAccounts(t, 6, "template=:permanent!job")
		p.passivate(alice)
		next := *p.s.Supervisor("app").Spec
		next.ChildTemplate = new(*next.ChildTemplate)
		next.ChildTemplate.Behavior = sup.ExecBehavior
		next.ChildTemplate.Publish = sup.Publish{{Listen: "127.0.0.1:82", Port: 8082}}
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: next}})
		p.run("finish")
		p.ask(adopt)
		p.want("children that publish", p.s.supervisors.Get("app").replicas.publishers, "2")
	}
}
