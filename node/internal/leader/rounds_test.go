package leader

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

var threeVoters = []raft.Server{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}, {ID: "n4", Suffrage: raft.Nonvoter}}

func TestL8RoundNeedsMajorityOfLaterAnswers(t *testing.T) {
	w := three(t)
	r := w.m.renewals
	begin := func(seq, ownTerm uint64) []raft.ServerID {
		r.Ask(7, &lease.Renew{Session: w.session["n2"], Seq: seq}, w.now)
		quorum := func() (Quorum, error) { return Quorum{Servers: threeVoters, Self: "n1", Term: ownTerm}, nil }
		ask, o := r.Begin(Confirm{Round: seq}, quorum, w.now)
		w.want(len(o.Grants) == 0, "granted by the leader's own answer")
		return ask
	}
	w.want(len(begin(1, 1)) == 2, "not exactly the other voters are asked")
	first := r.Awaits("n2")
	begin(2, 1)
	w.want(len(r.Answer("n4", first, 1, w.now).Grants) == 0, "a nonvoter confirmed")
	w.want(len(r.Answer("n3", first, 2, w.now).Grants) == 0, "a voter with a later term confirmed")
	o := r.Answer("n2", first, 0, w.now)
	w.want(len(o.Grants) == 1 && o.Grants[0].Frame.Grant.Seq == 1,
		"the first answer of a voter led to the grants %+v, want one of renewal 1", o.Grants)
	w.want(o.Confirmed.Round == 1, "the first answer of a voter confirmed round %d, want 1", o.Confirmed.Round)
	begin(3, 1)
	o = r.Answer("n3", r.Awaits("n3"), 1, w.now)
	w.want(len(o.Grants) == 2 && o.Confirmed.Round == 3, "a later round must confirm the earlier one: %+v", o)
	w.want(len(begin(4, 2)) == 0 && r.Awaits("n2") == 0, "a leader that has saved a later term began a round")
	for i := range uint64(3 * maxRounds) {
		begin(5+i, 1)
	}
	w.want(len(r.rounds.open) == maxRounds, "%d rounds are open", len(r.rounds.open))
}

// Two halves of an even number of voters must not both confirm a leader.
func TestL8RoundNeedsMoreThanHalfOfTheVoters(t *testing.T) {
	for voters, majority := range map[int]int{1: 1, 2: 2, 3: 2, 4: 3, 5: 3, 6: 4} {
		w := three(t)
		r, q := w.m.renewals, Quorum{Self: "n1", Term: 1}
		for i := range voters {
			q.Servers = append(q.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint("n", i+1))})
		}
		r.Ask(7, &lease.Renew{Session: w.session["n2"], Seq: 1}, w.now)
		ask, o := r.Begin(Confirm{}, func() (Quorum, error) { return q, nil }, w.now)
		votes := 1
		for ; len(o.Grants) == 0 && votes < voters; votes++ {
			o = r.Answer(ask[votes-1], r.Awaits(ask[votes-1]), 1, w.now)
		}
		w.want(len(o.Grants) == 1 && votes == majority, "%d grants after %d of %d voters", len(o.Grants), votes, voters)
	}
}

func TestL8MachineGrantsOnlyRenewalsOfConfirmedRounds(t *testing.T) {
	w := three(t)
	for _, n := range []sup.NodeName{"n2", "n3"} {
		w.up(n)
		w.want(len(of[Confirm](w.renew(n, 0))) == 1, "the renewal of %s began no round", n)
	}
	acts := w.step(Confirmed{Round: 1})
	w.want(len(w.grants(acts, "n2")) == 1 && len(w.grants(acts, "n3")) == 0, "the first round led to %+v", acts)
}

func TestL1OnlyLargerClustersBatchRounds(t *testing.T) {
	for nodes, want := range map[int]int64{3: 0, 19: 0, 20: 25 * ms, 1000: 25 * ms} {
		w := newWorld(t)
		w.quick = true
		for i := range nodes {
			w.member(sup.NodeName(fmt.Sprint("n", i+1)))
		}
		w.lead()
		w.up("n2")
		w.renew("n2", 0)
		w.advance(25 * ms)
		w.step(Confirmed{Round: 1})
		w.seen()
		w.m.renewals.Ride()
		w.m.renewals.Ask(w.stream["n2"], &lease.Renew{Session: w.session["n2"], Seq: 100, Left: 2 * second}, w.now)
		due := w.m.renewals.Due() - w.now
		w.want(due == want+500*ms/8, "%d nodes: the fast path is due after %d", nodes, due)
		arrived := w.now
		for w.renew("n2", 2*second); len(of[Confirm](w.acts)) == 0 && w.now < arrived+second; {
			w.advance(ms)
		}
		w.want(w.now-arrived == want, "%d nodes: the round began after %d ms", nodes, (w.now-arrived)/ms)
	}
}

// slowVoter calls a function while each of its answers is in transit.
type slowVoter struct {
	Voters
	inTransit func() error
}

func (v slowVoter) Term(<-chan struct{}, raft.ServerID) (uint64, error) { return 1, v.inTransit() }

// A voter may vote for a successor at any time after it has answered.
func TestL8DriverCountsAnswerOnlyForEarlierRounds(t *testing.T) {
	w := three(t)
	r, session, seq := w.m.renewals, w.session["n2"], uint64(0)
	begin := func() {
		seq++
		r.Ask(7, &lease.Renew{Session: session, Seq: seq}, w.now)
		r.Begin(Confirm{}, (&fakeVoters{}).Quorum, w.now)
	}
	d := NewDriver(Options{Machine: Config{Term: 1}, Clock: clock.NewFake(w.now)})
	d.renewals, d.opts.Voters = r, slowVoter{inTransit: func() error {
		if seq > 1 {
			d.cancel()
			return errors.New("no answer")
		}
		begin()
		return nil
	}}
	begin()
	d.queryTerm("n2")
	granted := r.collectGrants(session, false).seq
	w.want(granted == 1, "the answer granted renewal %d, want 1", granted)
}

func TestR1ReadWaitsForRoundAndCommitIndex(t *testing.T) {
	w := three(t)
	w.ask(start("a", nil))
	acts := w.step(ReadAsked{ID: 1, Committed: w.index}, ReadAsked{ID: 2, Committed: w.index + 1})
	w.want(len(of[Confirm](acts)) == 1 && len(of[Propose](acts))+len(of[ReadReady](acts)) == 0, "two reads led to %+v", acts)
	ready := of[ReadReady](w.step(Confirmed{Round: 1}))
	w.want(len(ready) == 1 && ready[0].ID == 1, "after the round: %+v", ready)
	ready = of[ReadReady](w.commit())
	w.want(len(ready) == 1 && ready[0] == ReadReady{ID: 2, Index: w.index}, "after the entry: %+v", ready)
	w.want(len(of[Propose](w.step(ReadAsked{ID: 3}))) == 1, "a barrier needs an entry")
}

func TestL9TicksSlowDownWhileNothingChanges(t *testing.T) {
	w := newWorld(t)
	w.lead()
	count := func(d int64) int {
		before := len(w.entries)
		w.run(d)
		return len(w.entries) - before
	}
	w.want(count(2*second) == 4, "Ticks do not follow H at first")
	count(120 * second)
	w.want(count(60*second) == 3, "Ticks do not follow 20 s when idle")
	w.ask(start("a", nil))
	w.want(count(2*second) == 5, "Ticks do not follow H after a change")
	w.advance(60 * second)
	w.want(len(w.log) == 1, "%d Ticks are pending", len(w.log))
}

// fakeVoters has one voter that never answers.
type fakeVoters struct {
	term    atomic.Uint64 // of the other one; 0 = unreachable
	pending atomic.Int64
}

func (v *fakeVoters) Quorum() (Quorum, error) {
	return Quorum{Servers: threeVoters, Self: "n1", Term: 1}, nil
}

func (v *fakeVoters) Term(quit <-chan struct{}, voter raft.ServerID) (uint64, error) {
	if voter == "n3" {
		v.pending.Add(1)
		<-quit
	} else if term := v.term.Load(); term > 0 {
		return term, nil
	}
	return 0, errors.New("no answer")
}

func (v *fakeVoters) Committed() uint64 { return 1 }

// soleVoter calls a function after it has read its own term.
type soleVoter struct {
	Voters
	afterRead func()
}

func (soleVoter) Committed() uint64 { return 1 }

func (v soleVoter) Quorum() (Quorum, error) {
	defer v.afterRead()
	return Quorum{Servers: threeVoters[:1], Self: "n1", Term: 1}, nil
}

// The leader may vote for a successor at any time after it has read its term.
func TestL8OwnTermDoesNotConfirmLaterRenewal(t *testing.T) {
	w := three(t)
	r, session := w.m.renewals, w.session["n2"]
	r.Ask(7, &lease.Renew{Session: session, Seq: 100}, w.now)
	d := NewDriver(Options{Clock: fixedClock{now: w.now}, Voters: soleVoter{afterRead: func() {
		if r.mu.TryLock() { // otherwise the renewal waits for the next round
			r.mu.Unlock()
			r.Ask(7, &lease.Renew{Session: session, Seq: 101}, w.now)
		}
	}}})
	d.renewals = r
	d.startRound(Confirm{})
	granted := r.collectGrants(session, false).seq
	w.want(granted == 100, "the round granted renewal %d, want 100", granted)
}

type fixedClock struct {
	clock.Clock
	now Instant
}

func (c fixedClock) Now() Instant { return c.now }

func TestL8DriverGrantsAndReadsWhileLogHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		voters := &fakeVoters{}
		voters.term.Store(1)
		r := beginWith(t, time.Millisecond, voters)
		a := r.agent("n2")
		time.Sleep(2 * time.Second)
		r.log.mu.Lock()
		r.log.hangs = true
		r.log.mu.Unlock()
		grants := func(during func()) int64 {
			before := a.grants.Load()
			during()
			return a.grants.Load() - before
		}
		if n := grants(func() { time.Sleep(time.Minute) }); n < 59 {
			t.Errorf("%d grants in a minute without a commit", n)
		}
		if _, err := r.ReadIndex(t.Context()); err != nil {
			t.Error(err)
		}
		if n := grants(func() { r.log.apply(3 * time.Second) }); n < 2 {
			t.Errorf("%d grants while the machine was blocked", n)
		}
		for _, term := range []uint64{0, 2} {
			voters.term.Store(term)
			synctest.Wait()
			if n := grants(func() { time.Sleep(time.Second) }); n != 0 {
				t.Errorf("%d grants while the other voter reported term %d", n, term)
			}
		}
		if n := voters.pending.Load(); n != maxQueries {
			t.Errorf("%d requests to the silent voter", n)
		}
		if err := r.over(); err != nil {
			t.Error(err)
		}
		r.log.View(func(s *fsm.State) {
			switch {
			case !s.Node("n2").Live():
				t.Error("n2 is not live while the log hangs, want it live")
			case len(r.log.held) != 1:
				t.Errorf("the log holds %d entries, want one Tick", len(r.log.held))
			case r.log.held[0].entry.Term != 1:
				t.Errorf("the held entry has the term %d, want 1", r.log.held[0].entry.Term)
			}
		})
	})
}
