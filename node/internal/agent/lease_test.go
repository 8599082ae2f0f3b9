package agent

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

func TestA1_LeaseCountsFromWhenRenewalWasSent(t *testing.T) {
	r := leased(t, 1)
	r.now += h
	sentAt := r.now
	if got := renewals(r.step(Tick{})); len(got) != 1 || got[0].Left != ttl-h {
		t.Fatalf("renewals after H: %v", got)
	}
	r.now += 2 * sec // the answer is slow
	l := find[Lease](r.grant())
	if len(l) != 1 || l[0].Deadline != sentAt+ttl {
		t.Fatalf("lease %v, want until %d", l, sentAt+ttl)
	}
	if l[0].Fence != ttl/6 || l[0].Session != session(1) {
		t.Errorf("lease says %+v", l[0])
	}
}

func TestA1_AnswerCountsForItsOwnRenewalAndOnlyOnce(t *testing.T) {
	r := leased(t, 1)
	start := r.now
	r.pass(h) // seq 2
	r.pass(h) // seq 3
	answer := func(seq uint64) []Action {
		return r.frame(lease.ToAgent{Grant: &lease.Grant{Session: session(1), Seq: seq, TTL: ttl, Fence: ttl / 6, H: h}})
	}
	if l := find[Lease](answer(2)); len(l) != 1 || l[0].Deadline != start+h+ttl {
		t.Fatalf("the answer to the older renewal gave %v", l)
	}
	if l := find[Lease](answer(2)); len(l) != 0 {
		t.Errorf("its duplicate gave %v", l)
	}
	if l := find[Lease](answer(9)); len(l) != 0 {
		t.Errorf("an unsolicited answer gave %v", l)
	}
	if l := find[Lease](answer(3)); len(l) != 1 || l[0].Deadline != start+2*h+ttl {
		t.Errorf("the answer to the newer one gave %v", l)
	}
}

func TestA1_OlderAnswerNeverLowersDeadline(t *testing.T) {
	r := leased(t, 1)
	r.pass(h)
	r.frame(lease.ToAgent{Grant: &lease.Grant{Session: session(1), Seq: 2, TTL: ttl / 3, Fence: ttl / 18, H: h}})
	if got := r.m.Status().Deadline; got != 100*sec+ttl {
		t.Errorf("a lowered TTL moved the deadline to %d", got)
	}
}

func TestA5_ForeignOrZeroGrantIsIgnored(t *testing.T) {
	r := leased(t, 2)
	r.pass(h)
	for _, g := range []lease.Grant{
		{Session: session(1), TTL: ttl, Fence: ttl / 6, H: h}, {Session: session(2), Fence: ttl / 6, H: h}, {Session: session(2), TTL: ttl, Fence: -1, H: h},
	} {
		g.Seq = r.m.renewSeq
		r.frame(lease.ToAgent{Grant: &g})
		r.wantNothing()
	}
	if r.grant(); len(find[Lease](r.got)) != 1 {
		t.Errorf("the valid grant that followed: %v", r.got)
	}
}

// An agent uses the TTL, fence budget and renewal interval of its newest grant, regardless of its
// config file.
func TestA1_SettingsComeFromGrant(t *testing.T) {
	r := leased(t, 1)
	r.pass(h)
	sentAt := r.now
	l := find[Lease](r.frame(lease.ToAgent{Grant: &lease.Grant{Session: session(1), Seq: r.m.renewSeq, TTL: 2 * ttl, Fence: ttl / 3, H: 2 * h}}))
	if len(l) != 1 || l[0].Deadline != sentAt+2*ttl || l[0].Fence != ttl/3 {
		t.Fatalf("the grant led to the leases %+v, want one with the deadline %d and the fence %d",
			l, sentAt+2*ttl, ttl/3)
	}
	r.pass(h) // asked for before the answer
	if got := renewals(r.pass(2*h - 1)); len(got) != 0 {
		t.Errorf("renewed before H: %v", got)
	}
	if got := renewals(r.pass(1)); len(got) != 1 {
		t.Errorf("after H: %v", r.got)
	}
}

func TestA1_RenewalSchedule(t *testing.T) {
	r := newRig(t)
	r.step(StreamUp{Stream: 1})
	r.welcome(sup.Session{}, false)
	if got := renewals(r.registered(session(1))); len(got) != 1 || got[0].Session != session(1) || got[0].Left != 0 {
		t.Fatalf("the registration led to the renewals %+v, want one for the session %v with no lease left",
			got, session(1))
	}
	r.grant()
	r.now += h / 2
	r.step(StreamDown{Stream: 1})
	r.step(StreamUp{Stream: 2})
	if got := find[Send](r.got); len(got) != 2 || got[0].Frame.Renew == nil || got[1].Frame.Hello == nil { // a new leader's grant must not wait for a large Hello (F2)
		t.Errorf("a new stream begins with %+v, want a renewal and then a Hello", got)
	}
	if got := renewals(r.welcome(session(1), true)); len(got) != 1 {
		t.Errorf("after the welcome: %v", got)
	}
	r.grant()
	if got := renewals(r.pass(3 * h)); len(got) != 3 {
		t.Errorf("%d renewals without an answer in 3 H", len(got))
	}
}

func TestA3_FencesAtDeadlineBeforeAnythingElse(t *testing.T) {
	r := leased(t, 1)
	r.run("a", 10)
	if at := r.m.scheduledWake; at > 100*sec+ttl {
		t.Fatalf("wakes at %d, after the deadline", at)
	}
	r.now = 100*sec + ttl - 1
	if has[Fence](r.step(Tick{})) {
		t.Fatal("fenced too early")
	}
	r.now++
	if !first[Fence](r.step(Tick{})) {
		t.Fatalf("at the deadline: %v", r.got)
	}
	switch s := r.m.Status(); {
	case !s.Session.IsZero() || s.Live:
		t.Errorf("Status() = %+v after the deadline, want not live and no session", s)
	case s.Fenced != 1 || s.Lapses != 1:
		t.Errorf("Fenced = %d and Lapses = %d after the deadline, want 1 and 1", s.Fenced, s.Lapses)
	}
}

func TestA3_ResumedProcessFencesBeforeQueuedEvents(t *testing.T) {
	waiting := map[string]func(*rig) Event{
		"a grant": func(r *rig) Event {
			return Received{1, lease.ToAgent{Grant: &lease.Grant{Session: session(1), Seq: 2, TTL: ttl, Fence: ttl / 6, H: h}}}
		},
		"a spawn":  func(r *rig) Event { return Received{1, lease.ToAgent{Spawns: []lease.Spawn{r.order("b", 20)}}} },
		"a start":  func(*rig) Event { return Started{Key: key("a"), Inc: inc(10)} },
		"a stream": func(*rig) Event { return StreamUp{Stream: 2} },
		"a goodbye": func(r *rig) Event {
			return Leave{By: r.now + sec}
		},
	}
	for name, ev := range waiting {
		t.Run(name, func(t *testing.T) {
			r := leased(t, 1)
			r.spawn("a", 10)
			r.pass(h)
			e := ev(r)
			r.now += ttl // a pause, past the deadline and not past its fence budget
			if !first[Fence](r.step(e)) {
				t.Errorf("did %v", r.got)
			}
			if has[Lease](r.got) || has[Spawn](r.got) {
				t.Errorf("kept running: %v", r.got)
			}
		})
	}
}

func TestA3_UnconfirmedFenceExitsProcess(t *testing.T) {
	r := leased(t, 1)
	r.run("a", 10)
	r.run("b", 11)
	r.now = 100*sec + ttl
	r.step(Tick{})
	r.end("a", 10, sup.ExitKilled)
	if acts := r.pass(ttl/6 - 1); has[Exit](acts) {
		t.Fatal("exit before deadline + F")
	}
	if acts := r.pass(1); !has[Exit](acts) {
		t.Fatalf("at deadline + F: %v", acts)
	}
	if acts := r.step(StreamUp{Stream: 9}); len(acts) != 0 {
		t.Errorf("after Exit: %v", acts)
	}
}

func TestA3_TimelyFenceKeepsProcessRunning(t *testing.T) {
	r := leased(t, 1)
	r.run("a", 10)
	r.now = 100*sec + ttl
	r.step(Tick{})
	r.now += ttl/6 - 1
	r.end("a", 10, sup.ExitKilled)
	if acts := r.pass(10 * sec); has[Exit](acts) {
		t.Errorf("the agent exited although all children had exited: %v", acts)
	}
}

func TestA3_LongPauseAllowsTimeForGuardianReports(t *testing.T) {
	r := leased(t, 1)
	r.run("a", 10)
	r.now += 3600 * sec
	if !first[Fence](r.step(Tick{})) || has[Exit](r.got) {
		t.Fatalf("on resume: %v", r.got)
	}
	if acts := r.pass(half - 1); has[Exit](acts) {
		t.Fatalf("exit too early: %v", acts)
	}
	if acts := r.pass(1); !has[Exit](acts) {
		t.Errorf("no exit: %v", acts)
	}
}

func TestA3_ShortLeaseGetsMoreTimeOnlyAfterLongPause(t *testing.T) {
	l := fsm.Lease{TTL: int64(fsm.MinLeaseTTL)}
	waited := l.Fence() + l.TimerDelay()
	for late, want := range map[int64]int64{0: l.Fence(), waited - ms: l.Fence() / 2, waited + ms: 250 * ms} {
		r := leased(t, 1)
		r.run("a", 10)
		r.m.fenceBudget, r.now = l.Fence(), r.m.deadline+late
		if r.step(Tick{}); has[Exit](r.pass(want - 1)) {
			t.Errorf("noticed %d ms late: exit before %d ms", late/ms, want/ms)
		} else if !has[Exit](r.pass(1)) {
			t.Errorf("noticed %d ms late: no exit after %d ms", late/ms, want/ms)
		}
	}
}

func TestA4_LapseIsFinal(t *testing.T) {
	r := leased(t, 1)
	r.run("a", 10)
	r.pass(h) // a renewal is under way
	seq := r.m.renewSeq
	r.frame(lease.ToAgent{Refused: &lease.Refused{Session: session(1), Gen: 1}})
	if !first[Fence](r.got) {
		t.Fatalf("a refused renewal: %v", r.got)
	}
	r.frame(lease.ToAgent{Grant: &lease.Grant{Session: session(1), Seq: seq, TTL: ttl, Fence: ttl / 6, H: h}})
	if has[Lease](r.got) {
		t.Errorf("a later grant revived it: %v", r.got)
	}
	r.frame(lease.ToAgent{Spawns: []lease.Spawn{{Session: session(1), Key: key("b"), Inc: inc(11)}}})
	r.wantNothing()
	r.end("a", 10, sup.ExitKilled)
	r.wantSentReports() // its slot is freed by the next registration
}

func TestA4_LapseCauses(t *testing.T) {
	for name, ev := range map[string]Event{
		"refused":                        Received{1, lease.ToAgent{Refused: &lease.Refused{Session: session(3), Gen: 1}}},
		"a newer generation":             Received{1, lease.ToAgent{Refused: &lease.Refused{Gen: 2}}},
		"welcomed with another session":  Received{1, lease.ToAgent{Welcome: &lease.Welcome{Term: 1, Gen: 1, Current: session(4), Live: true, TTL: ttl, H: h}}},
		"welcomed as dead":               Received{1, lease.ToAgent{Welcome: &lease.Welcome{Term: 1, Gen: 1, Current: session(3), TTL: ttl, H: h}}},
		"welcomed by a newer gen":        Received{1, lease.ToAgent{Welcome: &lease.Welcome{Term: 1, Gen: 2, Current: session(3), Live: true, TTL: ttl, H: h}}},
		"the guardian's timer":           GuardianLapsed{},
		"guardian timer of this session": GuardianLapsed{Session: session(3)},
		"the guardian is lost":           GuardianLost{},
	} {
		t.Run(name, func(t *testing.T) {
			r := leased(t, 3)
			r.run("a", 10)
			if !first[Fence](r.step(ev)) {
				t.Errorf("did %v", r.got)
			}
		})
	}
	for name, ev := range map[string]Event{
		"another session refused":    Received{1, lease.ToAgent{Refused: &lease.Refused{Session: session(2), Gen: 1}}},
		"a refusal on an old stream": Received{9, lease.ToAgent{Refused: &lease.Refused{Session: session(3), Gen: 1}}},
		"a stale welcome":            Received{1, lease.ToAgent{Welcome: &lease.Welcome{Term: 1, Gen: 1, Current: session(2), Live: true, TTL: ttl, H: h}}},
		"an old guardian's timer":    GuardianLapsed{Session: session(2)},
		"the stream closed":          StreamDown{Stream: 1},
		"a stale registered answer":  Received{1, lease.ToAgent{Registered: &lease.Registered{Nonce: 5, Session: session(4)}}},
	} {
		t.Run(name, func(t *testing.T) {
			r := leased(t, 3)
			r.run("a", 10)
			if has[Fence](r.step(ev)) || r.m.session != session(3) {
				t.Errorf("did %v", r.got)
			}
		})
	}
}

func TestStaleLeaderIsDisconnected(t *testing.T) {
	r := leased(t, 3)
	r.step(StreamUp{Stream: 2})
	r.welcome(session(2), true)
	if len(renewals(r.got)) != 0 {
		t.Errorf("asks it for a grant: %v", r.got)
	}
	if hung := find[Hangup](r.got); len(hung) != 1 || hung[0].Stream != 2 {
		t.Errorf("hangs up %v", hung)
	}
	r.frame(lease.ToAgent{Refused: &lease.Refused{Session: session(3), Gen: 1}})
	if has[Fence](r.got) {
		t.Errorf("accepted: %v", r.got)
	}
}

// A node is partitioned, with or without a lease, and an operator removes it while its process keeps
// running.
func TestRemovedNodeRejoins(t *testing.T) {
	for name, granted := range map[string]bool{"its lease has lapsed": true, "it never had one": false} {
		t.Run(name, func(t *testing.T) {
			r := leased(t, 3)
			if !granted {
				r = newRig(t)
				r.step(StreamUp{Stream: 1})
				r.welcome(sup.Session{}, false)
				r.registered(session(3))
			}
			r.step(StreamDown{Stream: 1})
			r.pass(2 * ttl)
			r.step(StreamUp{Stream: 2})
			r.welcome(sup.Session{}, false)
			if has[Hangup](r.got) {
				t.Fatalf("hangs up: %v", r.got)
			}
			var asked []*fsm.Register
			for _, s := range find[Send](r.got) {
				if s.Frame.Register != nil {
					asked = append(asked, s.Frame.Register)
				}
			}
			if len(asked) != 1 || !asked[0].Replaces.IsZero() {
				t.Errorf("asks for %+v", asked)
			}
			r.registered(session(9))
			r.grant()
			r.run("a", 10)
		})
	}
}

func TestLeaderOfEarlierTermStopsAndStartsNothing(t *testing.T) {
	r := leased(t, 3)
	welcome := func(term uint64) {
		r.frame(lease.ToAgent{Welcome: &lease.Welcome{Term: term, Gen: 1, Current: session(3), Live: true, TTL: ttl, H: h}})
	}
	welcome(19)
	r.run("a", 10) // which the leader of term 18 has not heard of
	r.step(StreamUp{Stream: 2})
	welcome(18)
	if hung := find[Hangup](r.got); len(hung) != 1 {
		t.Errorf("does not hang up: %v", r.got)
	}
	r.stop("a", 10, 0)
	r.wantNothing()
	r.spawn("b", 9)
	r.wantNothing()
	r.step(StreamUp{Stream: 3})
	welcome(20)
	if got := find[Stop](r.stop("a", 10, 0)); len(got) != 1 {
		t.Errorf("the leader of term 20 is not obeyed: %v", r.got)
	}
}

func TestSilentStreamIsClosed(t *testing.T) {
	r := leased(t, 1)
	if acts := r.pass(h + h + ttl/3 - 1); has[Hangup](acts) {
		t.Fatal("hung up before a leader had to answer")
	}
	if hung := find[Hangup](r.pass(1)); len(hung) != 1 || hung[0].Stream != 1 {
		t.Fatalf("hung up %v", hung)
	}
	if !r.m.hasLease() {
		t.Error("no lease is left to find another leader")
	}
}

// An agent disconnects from a leader that grants but sends no Welcome, though later than from a
// silent one.
func TestUnansweredHelloClosesStream(t *testing.T) {
	r := leased(t, 1)
	r.step(StreamDown{Stream: 1})
	r.step(StreamUp{Stream: 2})
	r.pass(h)
	r.grant()
	if acts := r.pass(h + ttl/3 - 1); has[Hangup](acts) {
		t.Fatal("disconnected from a leader that had just granted a lease")
	}
	if !has[Hangup](r.pass(1)) || !r.m.hasLease() {
		t.Errorf("it waits for a welcome with %d left", r.m.leaseLeft())
	}
}

func TestK12OnlyNewGenerationKillsKeepCommands(t *testing.T) {
	for _, gen := range []uint64{1, 2} {
		r := leased(t, 1)
		keep := r.order("db", 10)
		keep.Keep = true
		r.frame(lease.ToAgent{Spawns: []lease.Spawn{keep}})
		r.frame(lease.ToAgent{Refused: &lease.Refused{Session: session(1), Gen: gen}})
		if !has[Fence](r.got) || has[Kill](r.got) != (gen == 2) {
			t.Errorf("a refusal in generation %d led to %+v", gen, r.got)
		}
	}
}
