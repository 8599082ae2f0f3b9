//go:build linux

package guardian

import (
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// send sends an order and its descriptors to the guardian, which must exist.
func (r *Runner) send(o wire.Order, fds ...int) {
	if err := r.guardian.send(o, fds...); err != nil {
		r.config.Logger.Error("cannot send order to guardian", "error", err)
	}
}

// guardianTakesOrders reports whether there is a guardian that has not been told to exit.
func (r *Runner) guardianTakesOrders() bool { return r.guardian != nil && !r.loop.guardianExiting }

// killGroup sends SIGKILL to a command's process group, and records the detail for its exit.
func (r *Runner) killGroup(t *task, detail string) {
	t.kill.detail = detail
	r.signal(t, unix.SIGKILL, toGroup)
}

// signalTarget selects the processes of a command that get a signal.
type signalTarget uint8

const (
	toGroup signalTarget = iota
	toMain
)

// signal signals a command. The guardian delivers the signal, except to the program in a container.
func (r *Runner) signal(t *task, s unix.Signal, target signalTarget) {
	killsAll := s == unix.SIGKILL && target == toGroup
	if t.isContainer() && !killsAll {
		r.signalContainer(t, s, target == toMain)
	} else if r.guardianTakesOrders() {
		r.send(wire.Order{Signal: &wire.Signal{ID: t.number, Signal: int(s), Main: target == toMain}})
	}
}

// Offer implements agent.Runner. Commands receive no messages.
func (r *Runner) Offer(agent.Offer) {}
