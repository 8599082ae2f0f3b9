package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// followPage bounds the events that are held for one follower.
	followPage = 100
	// followAgain is the pause before a follower on an agent asks the servers again, when none answers.
	followAgain = 200 * time.Millisecond
)

// LastEvent is the id of the newest lifecycle event, as of the call or later.
func (n *Node) LastEvent(ctx context.Context) (uint64, error) {
	a, err := n.Read(ctx, Query{Kind: QueryEvents, Since: noEvent, Limit: 1})
	return a.LastEvent, err
}

// Follow calls f with every lifecycle event whose id is above since, in order and each once, until ctx or the node ends or f
// returns an error, which it returns. Ids have no gaps, and are the same on every node: whoever keeps the id of the last event
// that it has dealt with misses none, also when it goes on at another node or another leader leads. 0 begins with the first
// event that there ever was.
//
// Nothing is queued: f's own pace is kept, and what it has not seen yet is read from the history, which holds event_history
// bytes. Whoever falls behind further gets a *supervisor.EventsCompactedError, which says where the history begins now;
// following from its Oldest-1 goes on with what is left. So does whoever comes with an id that is beyond the newest event: it is of
// another cluster, or of a state that was replaced.
func (n *Node) Follow(ctx context.Context, since uint64, f func(sup.Event) error) error {
	for {
		events, err := n.eventsAfter(ctx, since)
		if err != nil {
			return err
		}
		for _, e := range events {
			if err := ctx.Err(); err != nil {
				return err
			}
			if n.life.IsClosing() {
				return n.life.ClosingErr()
			}
			e.Time = e.Time.UTC()
			if err := f(e); err != nil {
				return err
			}
			since = e.ID
		}
	}
}

// eventsAfter waits for the next events after since, and returns some.
func (n *Node) eventsAfter(ctx context.Context, since uint64) ([]sup.Event, error) {
	q := Query{Kind: QueryEvents, Stale: true, Since: since, Limit: followPage}
	for {
		s := n.server()
		if s == nil {
			q.Wait = MaxWait
			a, err := n.readAtServer(ctx, q)
			if retry := (*sup.NoLeaderError)(nil); errors.As(err, &retry) || errors.As(err, new(*sup.BusyError)) {
				if err := n.life.Sleep(ctx, followAgain); err != nil {
					return nil, err
				}
				continue
			}
			if err == nil && a.LastEvent < since {
				err = OtherHistory(ctx, n, since)
			}
			if err != nil || len(a.Events) > 0 {
				return a.Events, err
			}
			continue
		}
		a, err := s.answer(q)
		if err == nil && a.LastEvent < since {
			err = OtherHistory(ctx, n, since)
		}
		if err != nil || len(a.Events) > 0 {
			return a.Events, err
		}
		moved := n.events.After(since)
		if moved == nil {
			continue
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-n.life.Closing():
			return nil, n.life.ClosingErr()
		}
	}
}

// eachEvent calls f for the events after since that this node's replica has, and says which is the newest. They are many after a
// burst, so entries are applied meanwhile.
func (s *server) eachEvent(since uint64, f func(sup.Event)) uint64 {
	var events iter.Seq[sup.Event]
	var newest uint64
	s.replica.FSM.View(func(state *fsm.State) { events, newest = state.EventsFrom(since) })
	for e := range events {
		f(e)
	}
	return max(since, newest)
}

// OnLifecycleEvent calls f with every lifecycle event from now on, in order and each once, on a goroutine of its own, whoever
// leads. A slow f delays nobody but itself: what it has not seen yet is read from the history; should it fall behind further
// than that goes, the node logs how many events it has missed. Who must know uses Follow.
//
// "Now" is what the cluster says it is: the first of it is to ask for the newest event, which waits for a leader as Do does.
// Without one f begins with what this node has not seen yet.
//
// stop ends it and waits until f is not running any more; the end of the node does so too. So f must not call stop, Close or
// Leave.
func (n *Node) OnLifecycleEvent(f func(sup.Event)) (stop func()) {
	mustCall(f != nil)
	ctx, cancel := context.WithCancel(context.Background())
	since, err := n.LastEvent(ctx)
	if err != nil {
		since = n.events.Last()
		n.log.Warn("lifecycle events are told from what this node knows", "after", since, "why", err)
	}
	done := make(chan struct{})
	n.callbacks.Go(func() { n.subscribe(ctx, since, f) }, func() { close(done) })
	return func() {
		cancel()
		<-done
	}
}

// mustCall panics at a subscription without a function: its first event would end the process, far from the mistake.
func mustCall(there bool) {
	if !there {
		panic("node: a subscription to events has no function")
	}
}

// subscribe follows events, and goes on after a gap.
func (n *Node) subscribe(ctx context.Context, since uint64, f func(sup.Event)) {
	for {
		err := n.Follow(ctx, since, func(e sup.Event) error {
			f(e)
			since = e.ID
			return nil
		})
		var gap *sup.EventsCompactedError
		if !errors.As(err, &gap) {
			return
		}
		n.log.Warn("a subscriber to lifecycle events was too slow", "missed", gap.Oldest-1-since, "goes on with", gap.Oldest)
		since = gap.Oldest - 1
	}
}

// OnNodeUp calls f with the name of every node that joins the cluster from now on, or comes back. See OnLifecycleEvent.
func (n *Node) OnNodeUp(f func(sup.NodeName)) (stop func()) {
	mustCall(f != nil)
	return n.OnLifecycleEvent(func(e sup.Event) {
		if e.Type == sup.EventNodeJoined {
			f(e.Node)
		}
	})
}

// ReasonLeft is the reason of OnNodeDown for a node that has left by itself.
const ReasonLeft = "left"

// OnNodeDown calls f with the name of every node that is lost from now on, with the proof of its death as the reason, or that
// leaves, with ReasonLeft. See OnLifecycleEvent.
func (n *Node) OnNodeDown(f func(node sup.NodeName, reason string)) (stop func()) {
	mustCall(f != nil)
	return n.OnLifecycleEvent(func(e sup.Event) {
		switch e.Type {
		case sup.EventNodeFailureDetected:
			f(e.Node, e.Reason)
		case sup.EventNodeLeft:
			f(e.Node, ReasonLeft)
		}
	})
}

// The bounds of waiting for events.
const (
	// MaxWait bounds Query.Wait.
	MaxWait = 25 * time.Second
	// MaxWatchers bounds those who wait for events at one node, for itself and for agents; one more is refused with busy.
	MaxWatchers = 128
	// serverPatience is how long an agent waits for one server's answer before it asks the next, besides Query.Wait.
	serverPatience = 3 * time.Second
)

const (
	// noEvent is beyond any id that an event will have: who asks for what comes after it asks for the newest id. It is the
	// largest that every program can write as a number.
	noEvent = 1 << 53
	// historyPatience bounds the question to the leader whether an id is of this cluster's history.
	historyPatience = 2 * time.Second
)

// OtherHistory refuses the id of an event that this cluster never had: it is of another cluster, or of a state that was since
// replaced. Its consumer would wait for ever, and miss what happens meanwhile. A replica that lags does not know its newest events,
// so the leader decides; without one nobody can say, and the answer is nil.
func OtherHistory(ctx context.Context, cluster interface {
	Read(context.Context, Query) (Answer, error)
}, since uint64) error {
	if since >= noEvent {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, historyPatience)
	defer cancel()
	now, err := cluster.Read(ctx, Query{Kind: QueryEvents, Since: noEvent, Limit: 1})
	if err != nil || since <= now.LastEvent {
		return nil
	}
	oldest, p := int64(1), (*sup.Problem)(nil)
	if _, err := cluster.Read(ctx, Query{Kind: QueryEvents, Limit: 1}); errors.As(err, &p) && p.Code == sup.CodeEventsCompacted {
		oldest = p.Bound
	}
	return &sup.Problem{Code: sup.CodeEventsCompacted, Bound: oldest, Detail: fmt.Sprintf(
		"event %d is of another history, of another cluster or from before a restore: the newest here is %d; begin at since=%d", since, now.LastEvent, oldest-1)}
}

// awaitEvents returns when this node's replica has an event after since, when d is over, or when ctx or the node ends.
func (n *Node) awaitEvents(ctx context.Context, since uint64, d time.Duration) error {
	if !n.events.Acquire(MaxWatchers) {
		return &sup.Problem{Code: sup.CodeBusy, Node: n.cfg.Name, Bound: MaxWatchers, Detail: "too many wait for this node's events"}
	}
	defer n.events.Release()
	enough := time.NewTimer(min(d, MaxWait))
	defer enough.Stop()
	for {
		moved := n.events.After(since)
		if moved == nil {
			return nil
		}
		select {
		case <-moved:
		case <-enough.C:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-n.life.Closing():
			return n.life.ClosingErr()
		}
	}
}
