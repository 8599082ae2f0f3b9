package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	sup "github.com/supnode/supnode/supervisor"
)

// ledger observes the actors of a schedule from outside the cluster. It checks that no actor runs twice,
// that fencing tokens only grow, and that acknowledged checkpoints, starts and terminations last.
type ledger struct {
	mu        sync.Mutex // guards the fields below
	actors    map[sup.ChildID]*actorRecord
	lines     []string
	starts    int
	violation string // the first one
	ranTwice  bool
}

type actorRecord struct {
	token                 actor.Incarnation // of the latest start
	runsIn                *process          // nil after it has returned
	saved                 int               // the highest acknowledged checkpoint
	savedAt               time.Time
	startedAt, stoppingAt time.Time // when it last started, and was last told to stop
	expected              bool      // its start was acknowledged, and no termination has been requested
	terminated            bool
}

func (a *actorRecord) runs() bool { return a.runsIn != nil && a.runsIn.alive.Err() == nil }

// behaviors returns a process's only behavior, which counts in its checkpoint and takes a while to stop.
func (l *ledger) behaviors(p *process) *actor.Registry {
	r := actor.NewRegistry()
	r.Register(actor.Func("counter", func(ctx context.Context, _ struct{}) error {
		c, count := actor.From(ctx), 0
		c.Restored(&count)
		a := l.started(p, sup.KeyOf(c.Self().Key()).Child, c.Incarnation(), count)
		if a == nil {
			return nil
		}
		for ctx.Err() == nil {
			if count++; c.Checkpoint(count) == nil {
				l.update(p, func() { a.saved, a.savedAt = count, time.Now() })
			}
			select {
			case <-ctx.Done():
			case <-time.After(rand.N(time.Second)):
			}
		}
		l.update(p, func() { a.stoppingAt = time.Now() })
		time.Sleep(rand.N(randomTTL / 8)) // less than F
		l.update(p, func() { a.runsIn = nil })
		return nil
	}))
	return r
}

// update changes the ledger, unless p has crashed and is only shutting down.
func (l *ledger) update(p *process, change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.alive.Err() == nil {
		change()
	}
}

// started checks the start of an actor. It returns nil if p has crashed.
func (l *ledger) started(p *process, id sup.ChildID, token actor.Incarnation, restored int) (a *actorRecord) {
	l.update(p, func() {
		a = l.actors[id]
		l.noteLocked("%s starts %s with token %d", p.name, id, token)
		switch {
		case a.runs():
			l.ranTwice = true
			l.failLocked("%s runs on both %s and %s", id, a.runsIn.name, p.name)
		case token <= a.token:
			l.failLocked("%s got token %d after %d", id, token, a.token)
		case restored < a.saved:
			l.failLocked("%s restored checkpoint %d, but %d was acknowledged", id, restored, a.saved)
		case a.terminated:
			l.failLocked("%s started after its termination was acknowledged", id)
		}
		a.token, a.runsIn, a.startedAt = token, p, time.Now()
		l.starts++
	})
	return a
}

func (l *ledger) newChild() sup.ChildID {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := sup.ChildID(fmt.Sprint("c", len(l.actors)))
	l.actors[id] = &actorRecord{}
	return id
}

// expect records whether an actor must run or has been terminated.
func (l *ledger) expect(id sup.ChildID, runs bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.actors[id]
	a.expected, a.terminated = runs, !runs
	if a.terminated && a.runs() {
		l.failLocked("%s runs on %s after its termination was acknowledged", id, a.runsIn.name)
	}
}

// takeChild returns any actor that must run, and leaves its fate open until the next expect.
func (l *ledger) takeChild() (id sup.ChildID, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, a := range l.actors {
		if a.expected {
			a.expected = false
			return id, true
		}
	}
	return "", false
}

// idleActor describes an actor that must run and has saved no checkpoint since the given time, or returns "".
func (l *ledger) idleActor(since time.Time) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, a := range l.actors {
		if a.expected && (!a.runs() || !a.savedAt.After(since)) {
			return fmt.Sprintf("%s does not run or saves no checkpoint", id)
		}
	}
	return ""
}

func (l *ledger) note(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noteLocked(format, args...)
}

func (l *ledger) noteLocked(format string, args ...any) {
	if l.violation == "" {
		l.lines = append(l.lines, time.Now().UTC().Format("04:05.000 ")+strings.TrimSpace(fmt.Sprintf(format, args...)))
	}
}

// Write adds a node's log line to the history.
func (l *ledger) Write(line []byte) (int, error) {
	l.note("%s", line)
	return len(line), nil
}

func (l *ledger) fail(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failLocked(format, args...)
}

func (l *ledger) failLocked(format string, args ...any) {
	if l.violation == "" {
		l.violation = fmt.Sprintf(format, args...)
	}
}

func (l *ledger) failed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.violation != ""
}

// history returns the events up to the violation.
func (l *ledger) history() string { return strings.Join(l.lines, "\n") }

func (l *ledger) forgetHistory() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.violation == "" {
		l.lines = nil
	}
}
