package leader

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

var w3 = settings.Lease().Wait()

// three is a leader with n1, n2, n3 registered before its term.
func three(t testing.TB, opts ...func(*Config)) *world {
	w := newWorld(t)
	for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
		w.member(n)
	}
	w.lead(opts...)
	return w
}

func TestL1GrantWaitsForRoundBegunAfterRenewal(t *testing.T) {
	w := three(t)
	w.up("n2")
	w.step(ReadAsked{ID: 1, Committed: w.index})
	w.want(w.round == 1, "the read began %d rounds, want 1", w.round)
	acts := w.renew("n2", 2*second)
	w.want(len(w.grants(acts, "n2")) == 0, "granted before a confirmation")
	w.want(w.round == 2, "the first renewal of a term did not begin a round at once")
	acts = w.step(Confirmed{Round: 1})
	w.want(len(w.grants(acts, "n2")) == 0, "granted by a round that began before the renewal came")
	acts = w.confirm()
	gs := w.grants(acts, "n2")
	w.want(len(gs) == 1, "%d grants after the round", len(gs))
	w.want(gs[0].TTL == 3*second && gs[0].Fence == second/2 && gs[0].Session == w.session["n2"],
		"the grant is %+v, want a TTL of 3s, a fence of 500ms and the session %v", gs[0], w.session["n2"])
}

func TestL1EntryConfirmsNoRenewal(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.renew("n2", punctual)
	w.ask(start("a", nil, "x"))
	w.want(len(w.grants(w.commit(), "n2")) == 0, "the request's entry granted the renewal")
	w.want(len(w.grants(w.confirm(), "n2")) == 1, "the round did not grant the renewal")
}

// batching is like three with all nodes ready, but batches renewals as a large cluster does.
func batching(t testing.TB) *world {
	w := three(t, func(c *Config) { c.MinStagger = 100 * ms })
	w.ready("n1", "n2", "n3")
	w.run(100 * ms)
	return w
}

func TestL1BatchedRenewalsShareARound(t *testing.T) {
	w := batching(t)
	w.renew("n2", punctual)
	w.advance(15 * ms)
	w.renew("n3", punctual)
	w.advance(9 * ms)
	w.want(w.round == 0, "a round began before H/20 was over")
	w.advance(ms)
	acts := w.confirm()
	w.want(len(w.grants(acts, "n2")) == 1 && len(w.grants(acts, "n3")) == 1, "one round led to %+v, want both grants", acts)
}

func TestL1UrgentRenewalsDoNotWaitForTheBatch(t *testing.T) {
	w := batching(t)
	w.renew("n2", 1499*ms)
	w.advance(5 * ms) // a twentieth of the stagger
	w.want(len(w.grants(w.confirm(), "n2")) == 1, "a renewal with less than TTL/2 left was not granted")
}

func TestL1RenewalOfEndedSessionIsRefused(t *testing.T) {
	for _, mut := range []string{"", "grant_any_session"} {
		w := three(t, mutant(mut))
		w.ready("n2")
		old := w.session["n2"]
		w.apply(fsm.Entry{Commands: []fsm.Command{{NodeDown: &fsm.NodeDown{Node: "n2", Session: old}}}})
		w.seen()
		w.renew("n2", 2*second)
		w.confirm()
		acts := w.seen()
		refused := len(w.refusals(acts, "n2")) > 0 && len(w.grants(acts, "n2")) == 0
		w.want(refused == (mut == ""), "mutant %q: refused %v", mut, refused)
	}
}

func TestL1MutantGrantBeforeCommit(t *testing.T) {
	w := three(t, mutant("grant_before_commit"))
	w.up("n2")
	w.want(len(w.grants(w.renew("n2", 0), "n2")) == 1, "the mutant grants at once")
}

func TestL1GrantExtendsExpiry(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.now += second
	w.renew("n2", second)
	w.now += second
	w.confirm()
	w.want(w.m.members["n2"].expiry == w.now-second+w3, "expiry is not the renewal's arrival + W")
	until, ok := w.m.Lease("n2")
	w.want(ok && until == w.now-second+3*second, "the lease counts from the renewal's arrival at the latest")
}

// A grant that names the newer of two renewals must not count from the older one.
func TestL1ReplacedRenewalCountsFromItsOwnArrival(t *testing.T) {
	w := batching(t)
	w.renew("n2", 2*second)
	w.now += 10 * ms
	w.renew("n2", 2*second)
	arrived := w.now
	w.run(200 * ms)
	got := w.m.members["n2"].expiry - arrived
	w.want(got == w3, "the session expires %d ms after the arrival", got/ms)
}

func TestL2L3NoNodeIsDeclaredDeadBeforeW(t *testing.T) {
	cases := []struct {
		mutant string
		wait   int64
	}{{"", w3}, {"wait_one_short", 3 * second}, {"no_wait", second}, {"no_l3", 0}}
	for _, c := range cases {
		w := newWorld(t)
		w.member("n1")
		w.apply(fsm.Entry{Commands: []fsm.Command{{Register: &fsm.Register{Node: "n2", ID: "2", Addr: "10.0.0.2:7100", Level: format.Version}}}})
		w.lead(mutant(c.mutant))
		began := w.now
		w.ready("n1")
		for w.now <= began+c.wait+ms && w.st.Node("n2").Live() {
			w.renew("n1", second)
			w.run(10 * ms)
		}
		w.want(!w.st.Node("n2").Live(), "%q: not declared dead %d ms after", c.mutant, (w.now-began)/ms)
		if d := w.now - began; c.wait > 0 {
			w.want(d > c.wait-ms, "%q: declared dead %d ms after the establishment, W is %d ms", c.mutant, d/ms, c.wait/ms)
		}
	}
}

func TestL3WaitsForLargerTTLUntilItIsRetired(t *testing.T) {
	for _, mut := range []string{"", "smaller_wait"} {
		w := newWorld(t)
		w.member("n1")
		w.member("n2")
		w.apply(fsm.Entry{Commands: []fsm.Command{{SetTTL: &fsm.SetTTL{HeartbeatInterval: 100 * ms, LeaseTTL: second}}}})
		small := w.st.Lease().Wait()
		w.lead(mutant(mut))
		w.want((w.m.members["n2"].expiry == w.now+w3) == (mut == ""), "mutant %q: expiry %d after the establishment", mut, w.m.members["n2"].expiry-w.now)
		w.ready("n1")
		w.want((w.m.members["n1"].expiry == w.now+w3) == (mut == ""), "mutant %q: a grant's expiry", mut)
		if mut != "" {
			continue
		}
		// A leader retires the old TTL once its leases are fenced. The smaller TTL then applies.
		for w.st.Retiring() != 0 && w.now < 1010*second {
			w.renew("n1", 400*ms)
			w.run(50 * ms)
		}
		w.want(w.now >= 1000*second+w3 && w.now <= 1000*second+w3+100*ms, "retired %d ms after the establishment", (w.now-1000*second)/ms)
		w.renew("n1", 0)
		w.settle()
		for end := w.now + w3; w.now < end; {
			w.renew("n1", 400*ms)
			w.run(50 * ms)
		}
		w.renew("n1", 0)
		w.settle()
		w.want(w.m.members["n1"].expiry == w.now+small, "the smaller W now applies")
	}
}

func TestL4NoGrantAfterNodeDownIsProposed(t *testing.T) {
	for _, mut := range []string{"", "no_l4"} {
		w := three(t, mutant(mut))
		w.ready("n1", "n2", "n3")
		for w.now < w.m.members["n2"].expiry-100*ms { // n2 is silent, though connected
			w.renew("n1", second)
			w.renew("n3", second)
			w.run(50 * ms)
		}
		w.renew("n2", 0)    // its round begins …
		w.advance(110 * ms) // … before its NodeDown
		w.want(len(downs(w.seen())) == 1, "NodeDown is proposed for n2")
		w.confirm()
		granted := len(w.grants(w.seen(), "n2")) > 0
		w.want(granted == (mut != ""), "mutant %q: granted %v", mut, granted)
		w.settle()
		w.want(!w.st.Node("n2").Live(), "n2 is down")
		w.want(len(w.refusals(w.seen(), "n2")) > 0, "its agent is told that the session is over")
	}
}

func TestL4UnknownOutcomeDropsEverything(t *testing.T) {
	w := three(t)
	w.step(ReadAsked{ID: 1})
	acts := w.step(Failed{Proposal: 1, Why: "leadership lost"})
	w.want(len(of[Resign](acts)) == 1, "it resigns")
	w.want(w.step(Committed{Proposal: 1}) == nil && w.step(Tick{}) == nil, "and does nothing more")
}

func TestR1BarriersShareCommitProposedAfterThem(t *testing.T) {
	w := three(t)
	w.step(ReadAsked{ID: 1})
	w.want(len(w.log) == 1, "a read does not wait for H")
	w.step(ReadAsked{ID: 2}, ReadAsked{ID: 3})
	w.want(len(w.log) == 2, "two reads share an entry, %d proposals", len(w.log))
	acts := w.commit()
	ready := of[ReadReady](acts)
	w.want(len(ready) == 1 && ready[0].ID == 1 && ready[0].Index == w.index,
		"the first commit answered the reads %+v, want only read 1 at index %d", ready, w.index)
	ready = of[ReadReady](w.commit())
	w.want(len(ready) == 2 && ready[0].ID == 2 && ready[1].ID == 3 && ready[0].Index == w.index,
		"the second commit answered the reads %+v, want reads 2 and 3 at index %d", ready, w.index)
	for i := range uint64(1000) {
		w.step(ReadAsked{ID: 10 + i})
	}
	w.want(len(w.log) == MaxInFlight, "at most %d entries in flight, %d are", MaxInFlight, len(w.log))
	w.settle()
	w.want(len(of[ReadReady](w.seen())) == 1003, "every read is answered once")
}

func TestClusterTimePausesWithoutLeader(t *testing.T) {
	w := three(t)
	w.now += 5 * second
	w.step(ReadAsked{ID: 1})
	w.commit()
	w.want(w.st.Clock() == 5*second, "cluster time %d", w.st.Clock())
	w.now += 100 * second // no leader
	w.lead()
	w.now += second
	w.step(ReadAsked{ID: 1})
	w.commit()
	w.want(w.st.Clock() == 6*second, "cluster time %d", w.st.Clock())
}

// While the Machine is busy, a renewal of a session that it has approved is granted by any
// round that began after the renewal arrived.
func TestF2RenewalFastPath(t *testing.T) {
	w := three(t)
	r := w.m.renewals
	ask := func(seq uint64) {
		r.Ask(w.stream["n2"], &lease.Renew{Session: w.session["n2"], Seq: seq, Left: 2 * second}, w.now)
	}
	w.up("n2")
	w.down("n2")
	w.up("n2")
	ask(100)
	w.want(len(r.Commit(r.Ride(), w.now)) == 0, "granted before the Machine has approved the session again")
	w.ready("n2")
	w.now += 100 * ms
	early := r.Ride()
	ask(101)
	w.want(len(r.Commit(early, w.now)) == 0, "granted by a round that began before the renewal came")
	w.want(r.Due() == w.now+500*ms/8, "due at %d", r.Due()-w.now)
	riding := r.Ride()
	w.now += second
	grants := r.Commit(riding, w.now)
	w.want(len(grants) == 1, "Commit returned the grants %+v, want one", grants)
	w.want(grants[0].Frame.Grant.Seq == 101, "the grant answers renewal %d, want 101", grants[0].Frame.Grant.Seq)
	w.want(grants[0].Until == w.now+2*second, "the grant lasts until %d, want %d", grants[0].Until, w.now+2*second)
	w.want(r.Due() == never, "nothing waits")

	w.now += w3 - second // the last lease known to the Machine has expired, but the concurrently granted one has not
	w.step(Tick{})
	w.want(!w.m.members["n2"].down, "declared dead while its lease may last")
	ask(102)
	riding = r.Ride()
	w.now += ms
	w.step(Tick{})
	w.want(w.m.members["n2"].down, "nothing was granted for W")
	w.want(len(r.Commit(riding, w.now)) == 0, "granted after NodeDown is proposed (L4)")
}

// grantsFast reports whether the fast path grants a node's renewal.
func (w *world) grantsFast(n sup.NodeName) bool {
	w.serial++
	r := w.m.renewals
	r.Ask(w.stream[n], &lease.Renew{Session: w.session[n], Seq: w.serial}, w.now)
	return len(r.Commit(r.Ride(), w.now)) > 0
}

func TestL4FastPathEndsBeforeSessionDoes(t *testing.T) {
	for name, end := range map[string]func(*world){
		"NodeDown": func(w *world) { w.step(Probed{Node: "n2", Session: w.session["n2"], Refused: true}) },
		"Left": func(w *world) {
			w.up("n2")
			w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"], Done: true}})
		},
	} {
		w := three(t)
		w.want(w.grantsFast("n2"), "the fast path is off at the start of the term")
		end(w)
		w.want(len(w.log) == 1 && !w.grantsFast("n2"), "%s: %d entries are proposed, or the fast path still grants", name, len(w.log))
	}
}

// The fast path may grant between the Machine's look at a session and its decision to end it.
func TestL2ConcurrentGrantPreventsTimeout(t *testing.T) {
	w := three(t)
	v := w.m.members["n2"]
	w.now = v.expiry + 1
	w.want(w.grantsFast("n2"), "the fast path is off")
	w.m.now = w.now
	w.want(!w.m.revokeAndCheckExpiry(v), "the session expired although it was just granted a lease")
}

// A proof frees the slots of keep commands, which still run after a timeout.
func TestK1OnlyRefusedConnectionProvesDeath(t *testing.T) {
	w := three(t)
	refused := downs(w.step(Probed{Node: "n2", Session: w.session["n2"], Refused: true}))
	w.want(len(refused) == 1 && refused[0].Proven, "a refused connection led to %+v", refused)
	w.settle()
	w.seen()
	w.advance(w3 + ms)
	silent := downs(w.seen())
	w.want(len(silent) == 2, "timeouts led to the NodeDown commands %+v, want two", silent)
	w.want(!silent[0].Proven && !silent[1].Proven,
		"timeouts led to %+v and %+v, want neither death proven", silent[0], silent[1])
}

func TestRestoreNoGrantOnceNewGenerationIsProposed(t *testing.T) {
	w := three(t)
	w.up("n2")
	w.renew("n2", 0)
	w.session["n3"] = sup.Session{Gen: 7, Seq: 1}
	w.up("n3")
	w.want(len(w.log) == 1 && len(w.grants(w.confirm(), "n2")) == 0, "a session that the Bump will end got a grant")
}

// A new leader's Machine may need seconds to read the Hellos of a large cluster.
func TestF2FirstGrantDoesNotWaitForMachine(t *testing.T) {
	for name, tc := range map[string]struct {
		peer      sup.NodeName
		meanwhile func(*world)
		granted   bool
	}{
		"without TLS":                {"", func(*world) {}, true},
		"its own certificate":        {"n2", func(*world) {}, true},
		"another node's certificate": {"n3", func(*world) {}, false},
		"declared down (L4)":         {"", func(w *world) { w.advance(w3 + ms) }, false},
		"a newer generation exists": {"", func(w *world) {
			w.session["n3"] = sup.Session{Gen: 7, Seq: 1}
			w.up("n3")
		}, false},
	} {
		w := three(t)
		r := w.m.renewals
		w.now += second
		r.ask(77, tc.peer, &lease.Renew{Session: w.session["n2"], Seq: 5, Left: second}, w.now)
		riding := r.Ride()
		tc.meanwhile(w)
		grants := r.Commit(riding, w.now)
		w.want((len(grants) == 1) == tc.granted, "%s: grants %+v", name, grants)
		if tc.granted {
			w.advance(w3)
			w.want(w.m.members["n3"].down && !w.m.members["n2"].down, "%s: the grant does not count for L2", name)
		}
	}
}

// A large Hello can take longer than the lease, so the session alone is enough to renew.
func TestF2NewLeaderGrantsBeforeHello(t *testing.T) {
	for _, c := range []struct {
		what    string
		peer    sup.NodeName
		session func(*world) sup.Session
		granted bool
	}{
		{"its live session", "", func(w *world) sup.Session { return w.session["n2"] }, true},
		{"with its own certificate", "n2", func(w *world) sup.Session { return w.session["n2"] }, true},
		{"with another node's certificate", "n3", func(w *world) sup.Session { return w.session["n2"] }, false},
		{"an unknown session", "", func(*world) sup.Session { return sup.Session{Gen: 9, Seq: 9} }, false},
		{"a session being declared dead", "", func(w *world) sup.Session {
			w.m.members["n2"].down = true
			return w.session["n2"]
		}, false},
	} {
		w := three(t)
		w.advance(100 * ms)
		w.step(StreamUp{Stream: 77})
		w.step(Received{Stream: 77, Peer: c.peer, Frame: lease.FromAgent{Renew: &lease.Renew{Session: c.session(w), Seq: 5, Left: second}}})
		w.want(len(sentOn(w.seen(), 77)) == 0, "%s: answered before a confirmation", c.what)
		w.settle()
		got := sentOn(w.seen(), 77)
		w.want(len(got) == 0 && !c.granted || len(got) == 1 && c.granted && got[0].Grant != nil && got[0].Grant.Seq == 5,
			"%s: the stream got the frames %+v, want granted = %t (one grant of renewal 5, or no frame)",
			c.what, got, c.granted)
		w.want((w.m.members["n2"].expiry == w.now+w3) == c.granted, "%s: not declared dead before %d", c.what, w.m.members["n2"].expiry)
	}
}

func sentOn(acts []Action, stream uint64) (frames []lease.ToAgent) {
	for _, a := range of[Send](acts) {
		if a.Stream == stream {
			frames = append(frames, a.Frame)
		}
	}
	return frames
}
