package sim

import (
	"encoding/json"

	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// lifeKind distinguishes commands from Go behaviors.
type lifeKind uint8

const (
	command   lifeKind = iota + 1 // a command under the guardian
	inProcess                     // a Go behavior, which pauses and dies with the process
)

// The behaviors that every host has.
const (
	behaviorCommand = "exec"
	behaviorGo      = "worker"
)

// life is one run of a child, from its fork or goroutine start until it has fully exited.
type life struct {
	trader *trader // nil for other children

	w         *World
	h         *host
	p         *process // that spawned it
	kind      lifeKind
	key       sup.Key
	inc       sup.Incarnation
	session   sup.Session // for which it was spawned
	args      []json.RawMessage
	startedAt int64
	inited    bool
	dead      bool
	cancelled bool // canceled by its process's fence
	suspended bool // a Go child of a stopped process does nothing
	excused   bool // it is not guaranteed to exit in time
	keep      bool // on_disconnect: keep
	forgotten bool // a keep command that a restored state does not know, or whose host a copy has replaced
	planned   bool // it received a stop order, as opposed to dying with its node
	serving   bool // a replica whose stop counts against max_parallel
	stopping  bool
	wasDown   bool  // its child had exited normally on its own
	asked     int64 // true time at which its supervisor stopped it, other than manually or for a move; 0 if it did not
	stubborn  bool  // ignores a stop
	hung      bool  // also ignores a fence, and exits only with its process
	orphaned  bool  // its guardian died: supnode reports it once all of them are gone
	dies      int64 // when a pending kill takes effect; 0 if none
}

// counts reports whether the run is subject to the overlap check.
func (l *life) counts() bool { return !l.dead && !l.suspended && !l.excused && !l.forgotten }

// kill ends the run after d, unless it exits earlier.
func (l *life) kill(d int64, why sup.ExitReason) {
	at := l.w.now + d
	if l.dead || l.dies != 0 && l.dies <= at {
		return
	}
	l.dies = at
	l.w.at(at, tagRunner, func() {
		if !l.dead && l.dies == at {
			l.end(why)
		}
	})
}

// end records that the run has fully exited.
func (l *life) end(why sup.ExitReason) {
	if l.dead {
		return
	}
	l.dead = true
	l.w.excuseFailure(l)
	l.w.ledger.died(l, why)
	for i, o := range l.h.lives {
		if o == l {
			l.h.lives = append(l.h.lives[:i:i], l.h.lives[i+1:]...)
			break
		}
	}
	if l.keep && l.w.plan.Keep.Undisturbed {
		l.w.fail("K1", "keep command %s %s exited on %s: %s", l.key, l.inc, l.h.name, why)
	}
	if l.keep && why == sup.ExitError && l.h.local() > l.p.runner.deadline && l.w.mutant.is("local_restart") {
		l.p.runner.fork(lease.Spawn{Key: l.key, Inc: l.inc, Keep: true}, command)
		return
	}
	if !l.p.dead && !l.orphaned {
		l.p.runner.ended(l.key, l.inc, why, !l.inited && !l.stopping)
	}
	if l.kind == command && l.h.guard != nil {
		l.h.guard.reaped()
	}
}

// resumed resumes a Go child with its process. After lease expiry it may finish its current
// handler, which only the register observes, and must be fenced promptly.
func (l *life) resumed(late bool) {
	l.suspended = false
	if !late {
		return
	}
	l.excused = true
	l.w.ledger.write(l)
	l.w.after(resumeGrace, tagRunner, func() {
		if !l.dead && !l.cancelled && !l.p.paused {
			l.excused = false
			l.w.ledger.overlap(l, "resumed and not fenced")
		}
	})
}

// resumeGrace is the time after SIGCONT within which a process must handle its held events and
// fence.
const resumeGrace = 5 * millisecond
