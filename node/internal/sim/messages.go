package sim

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// market is the top-level supervisor of the traders.
const market sup.Name = "traders"

func (w *World) traderSupervisor() sup.Name {
	if w.plan.NestedTraders {
		return market.Sub("keys")
	}
	return market
}

// traderIDs are on-demand actors that send each other numbered durable messages. Only the first is
// created by a client; messages must create and activate the others.
var traderIDs = [...]sup.ChildID{"t0", "t1", "t2", "t3"}

func (w *World) traderKey(i int) sup.Key {
	return sup.Key{Supervisor: w.traderSupervisor(), Child: traderIDs[i]}
}

// tally is the checkpoint of a trader: the number of messages to and from each of the others.
type tally struct{ Sent, Received [len(traderIDs)]int }

func tallyOf(saved []byte) (t tally) {
	_ = json.Unmarshal(saved, &t) // a new trader has no checkpoint
	return t
}

// trader models the store of an incarnation in package actor.
type trader struct {
	tally
	offer         *agent.Offer
	writing       *fsm.Checkpoint // resent until the trader learns of its commit
	seq, reported uint64
}

func (w *World) beginMessages() {
	if !w.plan.Traders {
		return
	}
	spec := sup.Spec{Strategy: sup.SimpleOneForOne, Selector: sup.Random, Intensity: &sup.Intensity{MaxRestarts: 1_000_000},
		ChildTemplate: &sup.ChildSpec{Behavior: behaviorGo, ShutdownTimeout: new(sup.Duration(200 * millisecond))}}
	if w.plan.NestedTraders {
		spec = sup.Spec{Children: []sup.ChildSpec{{ID: "keys", Supervisor: new(spec)}}}
	}
	spec.Name = market
	spec = spec.WithDefaults()
	if w.plan.StopsTraders {
		w.every(300*millisecond, tagClient, func() bool { w.stopOrStartTraders(spec); return true })
	}
	w.every(300*millisecond, tagClient, func() bool {
		if l := w.raft.leads(); l != nil && !w.calm {
			if l.p.rep.state.Supervisor(market) == nil {
				l.operate(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec, KeepData: true}})
			}
			l.operate(fsm.Command{Activate: &fsm.Activate{Key: w.traderKey(0), Create: true}})
		}
		return !w.calm
	})
}

// stopOrStartTraders sometimes stops the traders, and starts them in every way that must keep their state.
func (w *World) stopOrStartTraders(spec sup.Spec) {
	l := w.raft.leads()
	if l == nil {
		return
	}
	switch rec := l.p.rep.state.Supervisor(market); {
	case rec == nil:
	case rec.Status == sup.StatusStopped:
		starts := []fsm.Command{
			{ResumeSupervisor: &fsm.ResumeSupervisor{Name: market}},
			{StartSupervisor: &fsm.StartSupervisor{Spec: spec, KeepData: true}},
			{ApplyManifest: &fsm.ApplyManifest{Spec: spec}},
			{Rollback: &fsm.Rollback{Name: market, Revision: 1}},
		}
		if w.mutant.is("start_drops_keys") { // Apply refuses such a start, so a deletion stands in for it
			l.operate(fsm.Command{Checkpoint: &fsm.Checkpoint{Key: w.traderKey(1), Forget: true}})
		}
		l.operate(starts[w.rng.IntN(len(starts))])
	case w.calm || !w.percent(20):
	case w.plan.NestedTraders && w.percent(50):
		l.operate(fsm.Command{RestartChild: &fsm.RestartChild{Key: sup.Key{Supervisor: market, Child: "keys"}}})
	default:
		l.operate(fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: market}})
	}
}

// offer passes a message to its incarnation, and sometimes again later, as a deposed leader would.
func (w *World) offer(l *life, o agent.Offer) {
	if l == nil || l.trader == nil {
		return
	}
	if t := l.trader; t.offer == nil || t.offer.After <= o.After {
		t.offer = &o
	}
	if w.percent(20) {
		w.after(w.upTo(second), tagRunner, func() { w.offer(l, o) })
	}
}

// runTrader runs after an init.
func (w *World) runTrader(l *life, saved []byte) {
	if l.key.Supervisor != w.traderSupervisor() {
		return
	}
	t := &trader{tally: tallyOf(saved)}
	l.trader = t
	w.every(w.between(10*millisecond, 80*millisecond), tagRunner, func() bool {
		to := w.leaderHint()
		if l.dead || to == nil || l.suspended || !w.net.joined(l.h, to.p.h) {
			return !l.dead
		}
		switch c := to.p.rep.state.Child(l.key); {
		case c == nil || !c.Started():
		case t.writing == nil:
			if t.writing = w.trade(l); t.writing == nil && w.percent(10) {
				to.operate(fsm.Command{Passivate: &fsm.Passivate{Key: l.key, Inc: l.inc}})
			}
		case c.Inc == l.inc && c.Exchanged >= t.seq && w.percent(50): // otherwise the answer is lost
			t.writing = nil
		default:
			to.operate(fsm.Command{Checkpoint: t.writing})
		}
		return true
	})
}

// trade handles the offered message and may send one. It returns the checkpoint to commit, or nil.
func (w *World) trade(l *life) *fsm.Checkpoint {
	t, o := l.trader, l.trader.offer
	t.offer = nil
	t.seq += 1000 // the actors of a node share one sequence
	k := &fsm.Checkpoint{Key: l.key, Inc: l.inc, Seq: t.seq, Alarms: &fsm.Alarms{}}
	if o != nil && (o.After >= t.reported || w.mutant.is("stale_offer_handled")) {
		from := slices.Index(traderIDs[:], o.From.Child)
		if want := fmt.Sprint(l.key.Child, "#", t.Received[from]+1); string(o.Data) != want {
			w.fail("I14", "%s gets message %s from %s instead of %s", l.key, o.Data, o.From, want)
		}
		k.Handled, t.reported = &fsm.Handled{From: o.From, Name: string(o.Data)}, t.seq
		if !w.calm && w.percent(5) {
			k.Handled.Error = "declined"
		} else {
			t.Received[from]++
			w.stats.Messages++
		}
	}
	if !w.calm && w.percent(40) {
		to := w.rng.IntN(len(traderIDs))
		t.Sent[to]++
		name := fmt.Sprint(traderIDs[to], "#", t.Sent[to])
		k.Sends = []fsm.Send{{Name: name, To: w.traderKey(to), Create: true, Data: []byte(name)}}
	}
	if k.Handled == nil && k.Sends == nil {
		return nil
	}
	k.State, _ = json.Marshal(t.tally) // integers cannot fail
	return k
}

// forgetRepeats simulates an FSM that does not recognize a repeated checkpoint.
func forgetRepeats(s *fsm.State, e fsm.Entry) fsm.Entry {
	e.Commands = slices.Clone(e.Commands)
	for i, cmd := range e.Commands {
		if k := cmd.Checkpoint; k != nil && s.Child(k.Key) != nil && s.Child(k.Key).Exchanged >= k.Seq {
			again := *k
			again.Seq = s.Child(k.Key).Exchanged + 1
			e.Commands[i].Checkpoint = &again
		}
	}
	return e
}

// unsettledMessages describes a message that has not arrived, or returns "".
func (w *World) unsettledMessages() string {
	l := w.raft.leads()
	if !w.plan.Traders || l == nil {
		return ""
	}
	var tallies [len(traderIDs)]tally
	for i := range tallies {
		if kept, _ := l.p.rep.state.Checkpoint(w.traderKey(i)); kept != nil {
			tallies[i] = tallyOf(kept.State)
		}
	}
	for from := range tallies {
		for to, sent := range tallies[from].Sent {
			if got := tallies[to].Received[from]; got != sent {
				return fmt.Sprintf("%s has received %d of %d messages from %s", w.traderKey(to), got, sent, w.traderKey(from))
			}
		}
	}
	for k, count := range l.p.rep.state.Recipients() {
		return fmt.Sprintf("%d messages to %s are left over", count, k)
	}
	return ""
}
