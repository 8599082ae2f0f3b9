//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
)

// settleWithin bounds Freeze. It must stay well below the lease of a restarting node.
const settleWithin = 10 * time.Second

// Freeze stops the runner for a restart in place. Until thaw is called, the runner reads no reports
// and no output and does not call its sink. Requests are recorded, and Lease and Fence still work.
//
// Freeze first lets work in progress finish, so that every command is either running or not started
// at all. If that fails, the runner continues.
func (r *Runner) Freeze(ctx context.Context) (thaw func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	var undo []func()
	undoAll := func() {
		for _, f := range slices.Backward(undo) {
			f()
		}
	}
	defer func() {
		if err != nil {
			undoAll()
		}
	}()
	r.inLoop(r.beginFreeze)
	undo = append(undo, func() { r.inLoop(r.endFreeze) })
	if err := r.settle(ctx); err != nil {
		return nil, err
	}
	// Locking a gate stops the goroutines that set up networks, read reports or read output.
	if !inplace.Await(ctx, r.networkGate.TryLock) {
		return nil, errors.New("the network of a container is still being set up")
	}
	undo = append(undo, r.networkGate.Unlock)
	r.reportGate.Lock()
	undo = append(undo, r.reportGate.Unlock)
	if err := r.settle(ctx); err != nil { // the last reports may include exits, whose output is needed
		return nil, err
	}
	r.outputGate.Lock()
	undo = append(undo, r.outputGate.Unlock)
	if !inplace.Await(ctx, func() bool { return logstore.Flushed(r.logs) }) {
		return nil, fmt.Errorf("the output of commands is still being written: %w", ctx.Err())
	}
	// Finally block the event loop itself until the thaw.
	parked, thawed := make(chan struct{}), make(chan struct{})
	select {
	case r.loop.calls <- func() { close(parked); <-thawed }:
	case <-r.done:
		return nil, errGuardianLost
	}
	<-parked // the caller now owns the state of the loop
	undo = append(undo, func() { close(thawed) })
	if r.guardian == nil {
		return nil, errGuardianLost
	}
	return undoAll, nil
}

// beginFreeze holds back new commands and probes, cancels the running command probes and guests, and
// detaches clients.
func (r *Runner) beginFreeze() {
	r.loop.freezing = true
	r.endPause(errors.New("the node was restarted during the pause"))
	for _, g := range r.loop.guests {
		g.cancel(errRestarting)
	}
	for _, detach := range r.loop.attached {
		detach()
	}
	for _, t := range r.sentTasks() {
		r.abandonAttachment(t)
	}
	for _, p := range r.loop.probes {
		p.schedule.interrupt(boottime.Now())
		r.cancelProbe(p)
	}
	// The guardian does not run the probes in containers, so r.loop.probes lacks them.
	for _, t := range r.loop.sentTasks {
		for _, schedule := range t.probes.active() {
			if t.isContainer() && schedule.underway && schedule.spec.Command != nil {
				schedule.interrupt(boottime.Now())
				r.cancelProbe(schedule.probe)
			}
		}
	}
}

func (r *Runner) endFreeze() {
	r.loop.freezing = false
	r.mu.Lock()
	r.saved = false
	r.mu.Unlock()
	for _, t := range r.sentTasks() { // their probes may be due
		r.revisit(t)
	}
}

// settle waits until no work is in progress.
func (r *Runner) settle(ctx context.Context) (err error) {
	inplace.Await(ctx, func() bool {
		err = errGuardianLost // stays if the runner has closed
		r.inLoop(func() { err = r.unsettled() })
		return err == nil || errors.Is(err, errGuardianLost)
	})
	return err
}

// unsettled describes work in progress, or returns nil.
func (r *Runner) unsettled() error {
	if !r.guardianTakesOrders() {
		return errGuardianLost
	}
	for _, t := range r.loop.sentTasks {
		if t.phase == phaseSent {
			return fmt.Errorf("%s is still being started", t.spawn.Key)
		}
	}
	switch {
	case len(r.loop.guests) > 0:
		return errors.New("a program of supnode exec has not exited")
	case len(r.loop.attached) > 0:
		return errors.New("a job is still attached to its client")
	case len(r.loop.probes) > 0 || len(r.loop.strays) > 0:
		return errors.New("a canceled probe has not exited")
	case len(r.loop.queue) > 0 || len(r.guardian.reports) > 0 || r.backgroundJobs.Load() > 0:
		return errors.New("commands are still being started or cleaned up")
	}
	for _, t := range r.allTasks() {
		if t.phase == phaseCleaning {
			return fmt.Errorf("%s is still being cleaned up", t.spawn.Key)
		}
	}
	return nil
}
