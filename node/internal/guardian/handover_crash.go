//go:build linux

package guardian

import (
	"fmt"
	"time"

	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// minRollWait is the least time for which a new runner waits for the guardian. Nobody backs up the guardian's
// fence meanwhile, so a longer wait must end with the lease.
const minRollWait = time.Second

// roll is the guardian's account of what a crashed runner has left.
type roll struct {
	held   map[uint64]wire.Held
	end    wire.Held     // the last report
	unread []wire.Report // the notifications that the crashed runner had not read
}

// Reclaim is like [Resume] after a crash. The keeper's records list the tasks, and the guardian knows which of
// them have processes. Reclaim calls adopt before it reports anything to sink. After an error, the caller must
// kill the commands.
func Reclaim(c Config, h *inplace.Handover, sink func(agent.Event), adopt Adopter) (*Runner, error) {
	r, g, err := new(savedRunner).restore(c, h.Owner(runnerPart), sink)
	if err != nil {
		return nil, err
	}
	// The record lacks the numbers that were used later, but the clock exceeds them all.
	r.loop.lastNumber = uint64(boottime.Now())
	r.cgroups.NumberAfter(r.loop.lastNumber / uint64(time.Microsecond))
	found, err := g.callRoll(r.readTimer())
	if err != nil {
		return nil, fmt.Errorf("ask the guardian for its commands: %w", err)
	}
	var remains agent.Remains
	unanswered := map[uint64]bool{} // the tasks whose records precede the guardian's answer to the spawn
	for _, record := range h.Records(taskPart) {
		var t recordedTask
		if err := record.Get(taskPart, &t); err != nil {
			return nil, err
		}
		s, p := &t.Saved, t.Saved.Running
		if p.PID == 0 {
			unanswered[p.Number], p.Ran = true, 0
		}
		p.PID, p.Mark = found.held[p.Number].PID, found.held[p.Number].Mark
		if h.HasRecord(inputRecord(p.Number)) {
			s.Kill = inputCutOff
		}
		if err := r.restore(s, record, boottime.Now()-t.At); err != nil {
			return nil, fmt.Errorf("restore %s: %w", s.Spawn.Key, err)
		}
		remains.Commands = append(remains.Commands, agent.Survivor{Spawn: s.Spawn, Stopping: s.Stop})
	}
	if err := r.noteStrays(found.held); err != nil {
		return nil, err
	}
	if !found.end.Fired {
		remains.Deadline = r.readTimer()
	}
	l, err := adopt(remains, found.end.OOM)
	if err != nil {
		return nil, err
	}
	r.session, r.deadline, r.fenceBudget = l.Session, l.Deadline, l.Fence
	if l.Deadline <= boottime.Now() {
		r.endSession()
	}
	r.adoptGuardian(g)
	r.setAlarm()
	for _, t := range r.sentTasks() {
		r.reattach(t)
		r.continueTask(t, found.held[t.number], unanswered[t.number])
		r.recordTask(t)
	}
	for _, report := range found.unread {
		r.onReport(report)
	}
	r.wakeLoop()
	r.begin()
	return r, nil
}

// noteStrays notes the probes and guests that the guardian has killed. It fails if a command has no task.
func (r *Runner) noteStrays(held map[uint64]wire.Held) error {
	r.loop.strays = map[uint64]*task{}
	for id, x := range held {
		switch {
		case x.Guest:
			r.loop.strays[id] = nil
		case x.Of != 0:
			r.loop.strays[id] = r.loop.sentTasks[x.Of]
		case r.loop.sentTasks[id] == nil:
			return fmt.Errorf("the guardian runs process %d, which has no record", x.PID)
		}
	}
	return nil
}

// readTimer returns an instant that is no later than the guardian's deadline.
func (r *Runner) readTimer() agent.Instant {
	now := boottime.Now() // read first, so that the result can only be too early
	var timer unix.ItimerSpec
	if unix.TimerfdGettime(r.timer, &timer) != nil {
		return 0
	}
	return now + timer.Value.Nano()
}

// continueTask repeats the steps and reports that a crash may have lost.
func (r *Runner) continueTask(t *task, held wire.Held, unanswered bool) {
	switch {
	case held.ID == 0: // it was never forked, or its exit has been acknowledged
		t.cgroup.Kill(r.quit)
		r.finish(t, t.ended(sup.ExitNodeDown, agent.LostInCrash))
	case t.launching():
		if held.Adopted {
			r.onContainerLaunched(t)
		}
	case unanswered && t.readiness == nil:
		r.markReady(t)
	case unanswered:
		t.readiness.close()
		r.awaitReady(t)
	case !t.starting():
		r.sink(agent.Started{Key: t.spawn.Key, Inc: t.spawn.Inc, PID: r.pidOf(t)})
		if v := t.probes.recheck; v != nil && v.unready {
			r.sink(agent.Rechecked{Key: t.spawn.Key, Inc: t.spawn.Inc, Unready: v.why})
		} else if v != nil {
			r.sink(agent.Rechecked{Key: t.spawn.Key, Inc: t.spawn.Inc})
		}
	}
}

// callRoll asks the guardian what it holds. It answers after all orders of the crashed runner, and then
// repeats its exits. deadline is the end of the lease.
func (g *guardian) callRoll(deadline agent.Instant) (roll, error) {
	number, buffer := boottime.Now(), make([]byte, wire.MaxMessage)
	if err := g.send(wire.Order{Roll: number}); err != nil {
		return roll{}, err
	}
	defer g.conn.SetReadDeadline(time.Time{})
	for found := (roll{held: map[uint64]wire.Held{}}); ; {
		wait := max(minRollWait, time.Duration(deadline-boottime.Now()))
		_ = g.conn.SetReadDeadline(time.Now().Add(wait)) // the read reports a closed socket
		var r wire.Report
		n, err := g.conn.Read(buffer)
		if err == nil {
			err = wire.Decoder.Unmarshal(buffer[:n], &r)
		}
		switch {
		case err != nil:
			return roll{}, err
		case r.Notified != nil:
			found.unread = append(found.unread, r)
		case r.Held == nil || r.Held.Roll != number: // it was meant for an earlier runner
		case r.Held.ID == 0:
			found.end = *r.Held
			return found, nil
		default:
			found.held[r.Held.ID] = *r.Held
		}
	}
}
