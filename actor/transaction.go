package actor

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/actor/internal/txn"
	"github.com/supnode/supnode/internal/actors/alarm"
)

// transaction holds the effects of an entity's running handler. They join its group only if it succeeds.
type transaction struct {
	changes []AlarmChange // prepared
	invalid error         // of the first change that could not be prepared
}

// Run implements txn.Group.
func (g *group) Run(messageType string, h txn.Handler) error {
	c, delivery := g.store.cell, g.delivery()
	g.running = transaction{}
	if delivery.alarm != "" {
		g.running.changes = []AlarmChange{CancelAlarm(delivery.alarm)}
	}
	state, err := g.runHandler(messageType, h)
	err = cmp.Or(g.failure, err, g.running.invalid)
	if err == nil && (len(g.running.changes) > 0 || !bytes.Equal(state, g.state)) {
		err = g.add(state, g.running.changes)
	} else if g.isOpen() {
		g.count++
	}
	g.running = transaction{}
	if err != nil || !g.isOpen() || delivery.alarm == "" && delivery.id == "" {
		return err
	}
	// Once the handler has returned, the store removes its alarm or message without any state.
	c.ctx.Accept()
	return g.Commit()
}

// runHandler turns a panic, and a reply that the caller could not receive, into errors.
func (g *group) runHandler(messageType string, h txn.Handler) (state []byte, err error) {
	c := g.store.cell
	defer func() {
		if v := recover(); v != nil {
			value := clipped(c.mask(fmt.Sprint(v)))
			c.ctx.Logger().Error("handler panicked", "type", messageType, "error", value, "stack", stackOfPanic())
			c.behavior.lastPanic.Store(&handlerPanic{c.slot.key, messageType, time.Now()})
			err = fmt.Errorf("panic at %s: %s", messageType, value)
		}
	}()
	state, reply, err := h()
	if err == nil && reply != nil {
		_, err = encodeReply(cmp.Or(g.replyForm, asWire), reply) // an entity behaves the same for a local caller
	}
	return state, err
}

// delivery describes the alarm or durable message that is being handled. It is zero in other handlers.
func (g *group) delivery() receipt {
	g.store.mu.Lock()
	defer g.store.mu.Unlock()
	return g.store.receiving
}

// Attempt implements txn.Group.
func (g *group) Attempt() int { return g.delivery().failures + 1 }

// Change implements txn.Group. It encodes a message at once, because the handler may change its value later.
func (g *group) Change(ctx context.Context, change AlarmChange) {
	trace := ""
	if isSend(change) {
		trace = injectTrace(ctx)
	} else if _, exists := g.Alarm(change.name); change.message == nil && !exists {
		return
	}
	s := g.store
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	if change.prepared, err = s.prepare(change, trace); err != nil {
		g.running.invalid = cmp.Or(g.running.invalid, err)
		return
	}
	g.running.changes = append(g.running.changes, change)
}

// Alarm implements txn.Group.
func (g *group) Alarm(name string) (at time.Time, ok bool) {
	for _, changes := range [][]AlarmChange{g.running.changes, g.changes} {
		for _, change := range slices.Backward(changes) {
			if !isSend(change) && change.name == name {
				return change.at.UTC(), change.message != nil
			}
		}
	}
	return g.store.cell.ctx.Alarm(name)
}

// Bind implements txn.Group.
func (g *group) Bind(state any) { g.store.cell.slot.sys.bindDecoded(state) }

// Unpack implements txn.Group.
func (g *group) Unpack(m alarm.Message) (Message, error) { return g.store.cell.unpack(m) }

// handlerPanic describes a panic that an entity has survived.
type handlerPanic struct {
	key         Key
	messageType string
	at          time.Time
}

// Panics reports the last panic that an entity of each behavior has survived. visit must not call the System.
func (s *System) Panics(visit func(k Key, messageType string, at time.Time)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, b := range s.behaviors {
		if p := b.lastPanic.Load(); p != nil {
			visit(p.key, p.messageType, p.at)
		}
	}
}
