package agent

import (
	"context"
	"errors"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

var errStopped = errors.New("the agent has stopped")

// call runs f on the goroutine of Run.
func (d *Driver) call(f func()) error {
	done := make(chan struct{})
	select {
	case d.calls <- func() { f(); close(done) }:
		<-done
		return nil
	case <-d.ended:
		return errStopped
	}
}

// Restart prepares a restart in place. It calls announced once the cluster has accepted the restart,
// and returns nil when the actors are gone and the lease is extended. The caller then either replaces
// the process or calls CancelRestart. Calls must not overlap.
func (d *Driver) Restart(ctx context.Context, r Restart, announced func() error) (err error) {
	progress := make(chan RestartProgress, 3) // announced, ready and failed
	if err := d.call(func() { d.progress = progress; d.step(r) }); err != nil {
		return err
	}
	for err == nil {
		select {
		case p := <-progress:
			if p.Failure != "" {
				return errors.New(p.Failure)
			}
			if p.Ready {
				return nil
			}
			err = announced()
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-d.ended:
			return errStopped
		}
	}
	d.CancelRestart(err.Error())
	return err
}

// CancelRestart tells the cluster that this process keeps serving, and why.
func (d *Driver) CancelRestart(why string) { _ = d.call(func() { d.step(CancelRestart{Why: why}) }) }

// Pause stops following the leader's orders until Unpause. The lease is still enforced.
func (d *Driver) Pause() { _ = d.call(func() { d.paused = true }) }

// Unpause ends the effects of Pause and Export.
func (d *Driver) Unpause() { _ = d.call(func() { d.paused, d.exported = false, false }) }

// Export handles the events that the runners have reported, and returns the state for the next
// process. The machine then takes no step until Unpause, and only the gate enforces the lease.
func (d *Driver) Export() (state []byte, err error) {
	stopped := d.call(func() {
		d.drainInbox(Tick{})
		state, err = d.machine.Export()
		d.exported = err == nil
	})
	return state, errors.Join(stopped, err)
}

// Import makes the driver continue the session of the process that exported state. Call it before
// any runner can report an event. Run passes the lease to the runners, but no earlier orders.
func (d *Driver) Import(state []byte) error {
	m, err := Import(d.o.Agent, state)
	if err != nil {
		return err
	}
	d.adopt(m)
	return nil
}

// Recover is like Import after a crash. It returns the lease with which the runner of commands must begin.
func (d *Driver) Recover(r Record, remains Remains) Lease {
	m, l := Recover(d.o.Agent, r, remains, d.o.Clock.Now())
	d.adopt(m)
	return l
}

// ReportCrash sets Config.Crash and Config.CrashReport, which may be known only once the guardian has
// answered. Call it before Run.
func (d *Driver) ReportCrash(cause *sup.Crash, report string) {
	d.o.Agent.Crash, d.o.Agent.CrashReport = cause, report
}

// record passes the machine's record on if it has changed.
func (d *Driver) record() {
	if d.o.Record == nil {
		return
	}
	if r := d.machine.Record(); r != d.recorded {
		d.recorded = r
		d.o.Record(r)
	}
}

// adopt makes the driver continue with the machine of an earlier process.
func (d *Driver) adopt(m *Machine) {
	d.machine, d.status = m, m.Status()
	d.record()
	// The previous process may not have saved a lease that changed just before the restart, and no
	// grant will differ from the imported one.
	d.unsaved <- Remember{Gen: m.gen, Lease: fsm.Lease{TTL: m.ttl, H: m.renewInterval}}
	for k, c := range m.children { // any order: a set
		if !c.keep {
			d.gate.children[incarnationID{k, c.inc}] = true // only commands outlast a restart
		}
	}
}
