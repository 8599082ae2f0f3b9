package actortest

import (
	"slices"

	"github.com/supnode/supnode/actor"
)

// watching is a monitor held by the actor.
type watching struct {
	child  actor.Ref
	notify func(actor.Exit)
}

// monitor implements actor.Options.Monitor.
func (a *Actor) monitor(child actor.Ref, notify func(actor.Exit)) (cancel func()) {
	w := &watching{child, notify}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.watched = append(a.watched, w)
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.watched = slices.DeleteFunc(a.watched, func(o *watching) bool { return o == w })
	}
}

// Monitored returns the children that the actor monitors. They count as running until End is
// called.
func (a *Actor) Monitored() (children []actor.Ref) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, w := range a.watched {
		children = append(children, w.child)
	}
	return children
}

// End simulates the exit of a child and waits until the actor has handled the notification.
func (a *Actor) End(child actor.Ref, reason actor.Reason) {
	a.mu.Lock()
	watched := slices.Clone(a.watched)
	a.mu.Unlock()
	for _, w := range watched {
		if w.child.Key() == child.Key() {
			w.notify(actor.Exit{Key: child.Key(), Incarnation: child.Incarnation(), Reason: reason})
		}
	}
	a.settle(2)
}
