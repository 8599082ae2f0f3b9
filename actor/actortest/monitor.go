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

// observe implements actor.Options.Observe. Tests simulate a start by casting actor.Up.
func (a *Actor) observe(k actor.Key, _ func(actor.Incarnation), down func(actor.Exit)) (cancel func()) {
	return a.monitor(a.system.Ref(k.Supervisor, k.Child), down)
}

// Monitored returns the children that the actor monitors or watches. They count as running until
// End is called.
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
