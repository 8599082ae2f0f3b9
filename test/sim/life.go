package sim

import (
	"encoding/json"

	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// lifeKind says where a child lives.
type lifeKind uint8

const (
	command   lifeKind = iota + 1 // a command under the guardian
	inProcess                     // a Go behavior: it lives and stops with the process
)

// The behaviors that every host has.
const (
	behaviorCommand = "exec"
	behaviorGo      = "worker"
)

// life is one real run of a child: from its fork, or its goroutine's start, until nothing of it is left.
type life struct {
	w         *World
	h         *host
	p         *process // that spawned it
	kind      lifeKind
	key       sup.Key
	inc       sup.Incarnation
	session   sup.Session // for which it was spawned
	args      []json.RawMessage
	born      int64
	inited    bool
	dead      bool
	cancelled bool // told to stop at once by its process's fence
	suspended bool // a Go child of a stopped process does nothing
	excused   bool // its end is not promised in time (protocol.md, What is not promised)
	keep      bool // on_disconnect: keep
	forgotten bool // a keep command that a restored state does not know
	planned   bool // it received a stop order, as opposed to dying with its node
	serving   bool // a replica whose stop counts against max_parallel
	stopping  bool
	wasDown   bool  // its child had ended normally by itself
	asked     int64 // true time at which its supervisor asked it to stop, other than by hand or to move; 0 = it did not
	stubborn  bool  // ignores a stop
	hung      bool  // ignores a fence too: only the end of its process ends it
	orphaned  bool  // its guardian died: supnode reports it once all of them are gone
	dies      int64 // a kill that is under way reaches it then; 0 = none
}

// counts reports whether the life is one that must not overlap another.
func (l *life) counts() bool { return !l.dead && !l.suspended && !l.excused && !l.forgotten }

// kill ends the life after d, unless it ends before.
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

// end is the moment when nothing of it is left.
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
	l.w.after(graceOfResume, tagRunner, func() {
		if !l.dead && !l.cancelled && !l.p.paused {
			l.excused = false
			l.w.ledger.overlap(l, "resumed and not fenced")
		}
	})
}

// graceOfResume is how soon after CONT a process must have fenced: its burst of held events takes no longer.
const graceOfResume = 5 * millisecond
