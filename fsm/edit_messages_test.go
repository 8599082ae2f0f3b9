package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// write completes and applies a checkpoint of a child's current incarnation.
func (p *player) write(id sup.ChildID, k *Checkpoint) Result {
	k.Key, k.Inc, k.Seq = key("app", id), p.s.Child(key("app", id)).Inc, p.s.index
	return p.apply(Command{Checkpoint: k}).Results[0]
}

func sendsTo(id sup.ChildID, names ...string) *Checkpoint {
	k := &Checkpoint{}
	for _, name := range names {
		k.Sends = append(k.Sends, Send{Name: name, To: key("app", id)})
	}
	return k
}

func handledFrom(id sup.ChildID, name, failure string) *Checkpoint {
	return &Checkpoint{Handled: &Handled{From: key("app", id), Name: name, Error: failure}}
}

// nextFor returns the name and the delay of a child's next message.
func (p *player) nextFor(id sup.ChildID) string {
	m, retry := p.s.NextMessage(key("app", id))
	if m == nil {
		return "none"
	}
	return fmt.Sprint(m.Send.Name, " in ", time.Duration(max(0, retry.Due-p.s.clock)).Round(time.Second))
}

func (p *player) elapse(d time.Duration) { p.commit(p.entryAfter(int64(d), Command{Tick: &Tick{}})) }

func TestRepeatedCheckpointSendsNothing(t *testing.T) {
	p := newAccounts(t, beforeLastingState, "template=:permanent!job")
	send := sendsTo("bob", "a")
	p.write("alice", send)
	p.write("alice", &Checkpoint{})
	p.write("bob", handledFrom("alice", "a", ""))
	p.apply(Command{Checkpoint: &Checkpoint{Key: send.Key, Forget: true}}) // an operator erases Kept.Seq
	p.reboot()
	p.want("acknowledged", p.apply(Command{Checkpoint: send}).Results[0].Status == OK, "true")
	p.want("next", p.nextFor("bob"), "none")
}

func TestFailingMessageDelaysOnlyItsSender(t *testing.T) {
	p := newAccounts(t, format.Version, "template=:permanent!job")
	p.write("alice", sendsTo("bob", "a1", "a2"))
	p.write("bob", sendsTo("bob", "b1"))
	p.write("alice", handledFrom("alice", "a1", "")) // it is not the recipient
	p.write("bob", handledFrom("alice", "a1", "declined"))
	p.want("next", p.nextFor("bob"), "b1 in 0s")
	p.write("bob", handledFrom("bob", "b1", ""))
	p.want("next", p.nextFor("bob"), "a1 in 1s")
	p.elapse(time.Second)
	p.write("bob", sendsTo("bob", "b2"))
	p.want("a retry precedes newer messages", p.nextFor("bob"), "a1 in 0s")
	p.apply(Command{Checkpoint: &Checkpoint{Key: key("app", "alice"), Cancel: "a1"}})
	p.want("next", p.nextFor("bob"), "a2 in 0s")
}

func TestFatalMessagesAreRetriedEverMoreSlowly(t *testing.T) {
	for _, reason := range []sup.ExitReason{sup.ExitError, sup.ExitNodeDown} {
		p := newAccounts(t, format.Version, "template=:permanent!job max=0/5s")
		p.write("alice", sendsTo("bob", "a"))
		p.write("bob", sendsTo("bob", "b"))
		for _, want := range []string{"b in 1s", "a in 2s", "b in 4s", "a in 8s"} {
			p.elapse(time.Minute)
			p.report(key("app", "bob"), ReportEnded, reason, "")
			p.reboot()
			p.want("next", p.nextFor("bob"), want)
			p.run("finish")
			p.want("status", p.status("bob"), "running")
		}
		p.want("uncounted", p.s.Child(key("app", "bob")).Window == nil, "true")
	}
}

func TestFullQueueLeavesRoomForReplies(t *testing.T) {
	p := newAccounts(t, format.Version, "template=:permanent!job")
	p.write("alice", sendsTo("bob", "request"))
	p.s.messages.outboxes.Get("app").bytes = maxMessages
	reply := sendsTo("alice", "reply")
	p.want("refusal", p.write("bob", reply).Problem.Code, "quota_exceeded")
	p.want("nothing is saved", p.s.Child(key("app", "bob")).Kept == nil, "true")
	reply.Handled = handledFrom("alice", "request", "").Handled
	p.write("bob", reply)
	p.want("next", p.nextFor("alice")+", "+p.nextFor("bob"), "reply in 0s, none")
}

func TestMessageOutlivesItsSenderUntilPurge(t *testing.T) {
	p := newAccounts(t, format.Version, "template=:permanent!job")
	last := sendsTo("carol", "a")
	last.Delete = true
	p.write("alice", last)
	p.run("finish")
	p.want("sender", p.status("alice"), "removed")
	p.elapse(time.Minute)
	m, _ := p.s.NextMessage(key("app", "carol"))
	p.want("stranded", p.s.StatusOf(m).Stranded, "true")
	p.run("stop app | finish")
	salvaged, _, err := p.s.salvage()
	p.want("salvaged", fmt.Sprint(len(slices.Collect(salvaged.Messages("app"))), err), "1 <nil>")
	p.ask(Command{PurgeSupervisor: &PurgeSupervisor{Name: "app"}})
	p.want("next", p.nextFor("carol"), "none")
}

func TestPassiveKeyWhoseInitKeepsFailingRests(t *testing.T) {
	p, alice := newAccounts(t, format.Version, "template=:permanent!job"), key("app", "alice")
	fail := func() {
		p.elapse(2 * time.Second)
		p.run("leader")
		p.report(alice, ReportInitFailed, sup.ExitError, "the database is down")
	}
	p.run("keep app/alice 7")
	p.ask(Command{Passivate: &Passivate{Key: alice, Inc: p.s.Child(alice).Inc}})
	p.run("finish")
	p.ask(Command{Activate: &Activate{Key: alice}})
	for range restAfter {
		fail()
	}
	p.want("status", p.status("alice"), "passive")
	request := p.ask(Command{Activate: &Activate{Key: alice}})
	p.want("status", p.status("alice"), "backoff")
	fail()
	outcome, _, _ := p.s.Outcome(request)
	p.want("one attempt", fmt.Sprint(p.status("alice"), " ", outcome.Problem.Code), "passive init_failed")
	p.want("delay of alarms", time.Duration(p.s.Child(alice).InitRetry.Due-p.s.clock), "8s")
	p.elapse(time.Minute)
	p.ask(Command{Activate: &Activate{Key: alice}})
	p.run("finish")
	p.want("recovered", fmt.Sprint(p.status("alice"), " ", p.s.Child(alice).InitRetry), "running <nil>")
	p.wantCheckpoints("app/alice=7")
}

func TestSuspectBacksOffWhenCrashReportsAreLate(t *testing.T) {
	p, alice := newAccounts(t, format.Version, "template=:permanent!job"), key("app", "alice")
	for crashes := range 4 {
		c := p.s.Child(alice)
		p.run("down " + string(c.Node))
		p.want("delayed", p.status("alice") == sup.StatusBackoff, fmt.Sprint(crashes >= 2))
		back := p.registration(c.Node, "job")
		back.Crash = &sup.Crash{Child: alice, Incarnation: c.Inc}
		p.apply(Command{Register: back})
		p.elapse(10 * time.Second)
		p.run("leader | finish")
	}
}
