package sim

import (
	"encoding/binary"
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const alarmSupervisor sup.Name = "alarms"

// sleeper is an on-demand actor that sets an alarm and passivates. It gets no message after its
// creation, so only the leader can activate it again.
type sleeper struct {
	key      sup.Key
	due      int64 // of its last committed alarm, in ms of true time
	started  bool  // its first start has succeeded; a failed one deletes it with its alarm (S31)
	finished bool  // it has handled an alarm after the faults
}

func (w *World) sleeper(k sup.Key) *sleeper {
	for _, s := range w.sleepers {
		if s.key == k {
			return s
		}
	}
	return nil
}

// beginAlarms creates the sleepers. It recreates a sleeper that has started only after a restore,
// because that would hide the loss of its alarm.
func (w *World) beginAlarms() {
	if w.plan.Sleepers == 0 {
		return
	}
	for i := range w.plan.Sleepers {
		w.sleepers = append(w.sleepers, &sleeper{key: sup.Key{Supervisor: alarmSupervisor, Child: sup.ChildID(fmt.Sprint("a", i))}})
	}
	spec := sup.Spec{Name: alarmSupervisor, Strategy: sup.SimpleOneForOne, Selector: sup.Random, Intensity: &sup.Intensity{MaxRestarts: 1_000_000},
		ChildTemplate: &sup.ChildSpec{Behavior: behaviorGo, ShutdownTimeout: new(sup.Duration(200 * millisecond))}}.WithDefaults()
	w.every(300*millisecond, tagClient, func() bool {
		l := w.raft.leads()
		if l == nil {
			return true
		}
		st := l.p.rep.state
		if st.Supervisor(alarmSupervisor) == nil {
			l.operate(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec}})
		}
		for _, s := range w.sleepers {
			c := st.Child(s.key)
			rests := c != nil && c.Halted && c.InitRetry != nil && c.Kept == nil // its init kept failing before its first alarm
			if rests || c == nil && (!s.started || w.raft.epoch > 0) {
				l.operate(fsm.Command{Activate: &fsm.Activate{Key: s.key, Create: true}})
			}
		}
		return true
	})
}

// runSleeper runs after an init. A sleeper without a pending alarm sets the next one, unless it has
// handled one after the faults. It then asks to be passivated until it exits.
func (w *World) runSleeper(l *life, saved []byte) {
	s := w.sleeper(l.key)
	if s == nil {
		return
	}
	due, _ := binary.Varint(saved)
	switch now := w.now / millisecond; {
	case due > now: // it was restarted, or the leader's clock is slightly ahead
	case due != 0 && w.calm:
		s.finished, due = true, 0
	default:
		due = now + w.between(1, 2000)
	}
	alarms := &fsm.Alarms{}
	if due != 0 {
		alarms = &fsm.Alarms{Due: due, Data: binary.AppendVarint(nil, due)}
	}
	w.every(w.between(20*millisecond, 200*millisecond), tagRunner, func() bool {
		if l.dead || l.stopping {
			return false
		}
		if to := w.leaderHint(); to != nil && !l.suspended && w.net.joined(l.h, to.p.h) {
			to.operate(fsm.Command{Checkpoint: &fsm.Checkpoint{Key: l.key, Inc: l.inc, Alarms: alarms, OnlyAlarms: true}})
			to.operate(fsm.Command{Passivate: &fsm.Passivate{Key: l.key, Inc: l.inc}})
		}
		return true
	})
}

// checkAlarms records committed starts and alarms, and checks that no activation is early (I13).
func (w *World) checkAlarms(c fsm.Command, r fsm.Result) {
	switch {
	case w.plan.Sleepers == 0:
	case c.Report != nil && r.Status == fsm.OK && c.Report.Kind == fsm.ReportRunning && c.Report.Key.Supervisor == alarmSupervisor:
		w.sleeper(c.Report.Key).started = true
	case c.Checkpoint != nil && r.Status == fsm.OK && c.Checkpoint.Alarms.Due != 0:
		w.sleeper(c.Checkpoint.Key).due = c.Checkpoint.Alarms.Due
	case c.Activate != nil && !c.Activate.Create:
		w.stats.Wakes++
		// The agreed time is ahead by at most the error of a sample and the leader's drift.
		latest := w.now + sampleError + w.now*(fastest-1_000_000)/1_000_000
		if s := w.sleeper(c.Activate.Key); w.raft.epoch == 0 && s.due*millisecond > latest {
			w.fail("I13", "%s is activated %d ms before its alarm is due", s.key, s.due-w.now/millisecond)
		}
	}
}

// unsettledAlarms describes a sleeper that still waits for an alarm, or returns "".
func (w *World) unsettledAlarms() string {
	for _, s := range w.sleepers {
		if !s.finished {
			return fmt.Sprintf("%s has not handled its alarm, which was due at %.3fs", s.key, float64(s.due)/1e3)
		}
	}
	return ""
}
