//go:build linux

package guardian

import (
	"errors"
	"syscall"

	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

var (
	errNotRunning = errors.New("the child is starting, stopping or moving; try again in a moment")
	errChildEnded = errors.New("the child has stopped, which ends the program")
	errRestarting = errors.New("the node is restarting, which ends the program")
)

// onGuestReport handles a report if it concerns a guest.
func (r *Runner) onGuestReport(msg wire.Report) {
	if s := msg.Started; s != nil && r.loop.guests[s.ID] != nil {
		if g := r.loop.guests[s.ID]; s.Refused {
			r.finishGuest(g, errNotRunning)
		} else if s.PID == 0 {
			r.finishGuest(g, console.StartError(startFailure(*s, g.spawn)))
		} else if g.isKept {
			r.mu.Lock()
			g.pid, r.keptGuests[s.PID] = s.PID, true
			r.mu.Unlock()
		}
	}
	if e := msg.Exit; e != nil && r.loop.guests[e.ID] != nil {
		g, status := r.loop.guests[e.ID], syscall.WaitStatus(e.Status)
		var err error
		if e.With && status.Signal() == syscall.SIGKILL { // the guest was killed together with its command
			err = errChildEnded
		}
		g.status = shellStatus(status)
		r.finishGuest(g, err)
	}
}

func (r *Runner) forgetGuest(g *guest) {
	delete(r.loop.guests, g.number)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.keptGuests, g.pid)
	g.pid = 0
}

func (r *Runner) finishGuest(g *guest, err error) {
	r.forgetGuest(g)
	g.err = err
	close(g.done)
}

// loseGuests finishes the guests of a dead guardian, whose processes have been killed.
func (r *Runner) loseGuests() {
	for _, g := range r.loop.guests {
		r.finishGuest(g, errChildEnded)
	}
}
