package leader

import (
	"fmt"
	"slices"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestAlarmsWakeBoundedNumberOfChildrenWhenDue(t *testing.T) {
	const count, due = maxWaking + 100, 100 * second
	w := newWorld(t)
	w.quick = true
	session := w.member("n1")
	apply := func(c fsm.Command) { w.apply(fsm.Entry{Commands: []fsm.Command{c}}) }
	spec, _ := sup.Spec{Name: "lots", Strategy: sup.SimpleOneForOne, ChildTemplate: &sup.ChildSpec{Behavior: "job"}}.Prepared()
	apply(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec}})
	for i := range count + 1 {
		k := sup.Key{Supervisor: "lots", Child: sup.ChildID(fmt.Sprint("lot-", i))}
		w.apply(fsm.Entry{
			Commands:   []fsm.Command{{Activate: &fsm.Activate{Key: k, Create: true}}},
			Placements: []fsm.Placement{{Key: k, Node: "n1", Session: session}},
		})
		inc := w.st.Child(k).Inc
		apply(fsm.Command{Report: &fsm.Report{Key: k, Inc: inc, Kind: fsm.ReportRunning}})
		if i < count {
			apply(fsm.Command{Checkpoint: &fsm.Checkpoint{Key: k, Inc: inc, Alarms: &fsm.Alarms{Due: due / millisecond, Data: []byte("x")}}})
		}
		apply(fsm.Command{Passivate: &fsm.Passivate{Key: k, Inc: inc}})
		apply(fsm.Command{Report: &fsm.Report{Key: k, Inc: inc, Kind: fsm.ReportEnded, Reason: sup.ExitShutdown}})
	}
	w.lead()
	w.step(TimeAgreed{Offset: -w.now, Until: w.now + 2*due})
	w.run(due / 2) // n1 never connects, so it is declared down
	idle := w.changes()
	w.run(due/2 - second)
	w.want(w.changes() == idle && w.st.WantingCount() == 0, "pending alarms wrote %d entries", w.changes()-idle)
	w.run(2 * second)
	w.want(w.st.WantingCount() == maxWaking, "%d children were activated at once", w.st.WantingCount())
	for c := range w.st.Wanting() {
		w.step(Asked{ID: 1, Command: fsm.Command{Checkpoint: &fsm.Checkpoint{Key: c.Key, OnlyAlarms: true, Alarms: &fsm.Alarms{}}}})
		break
	}
	w.run(100 * ms)
	w.want(w.st.WantingCount() == maxWaking+1, "%d children were activated after one alarm was handled", w.st.WantingCount())
	w.run(wakeTimeout)
	w.want(w.st.WantingCount() == count, "%d of %d children were activated", w.st.WantingCount(), count)
	for _, p := range of[Propose](w.seen()) {
		w.want(len(p.Entry.Commands) <= maxScheduleCommands, "an entry has %d commands", len(p.Entry.Commands))
	}
}

func TestRefusedActivationBacksOff(t *testing.T) {
	w := newWorld(t)
	session := w.member("n1")
	apply := func(c fsm.Command) { w.apply(fsm.Entry{Commands: []fsm.Command{c}}) }
	spec, _ := sup.Spec{Name: "app", Children: []sup.ChildSpec{{ID: "timer", Behavior: "job"}, {ID: "slow", Behavior: "job"}}}.Prepared()
	timer, slow := sup.Key{Supervisor: "app", Child: "timer"}, sup.Key{Supervisor: "app", Child: "slow"}
	w.apply(fsm.Entry{
		Commands:   []fsm.Command{{StartSupervisor: &fsm.StartSupervisor{Spec: spec}}},
		Placements: []fsm.Placement{{Key: timer, Node: "n1", Session: session}, {Key: slow, Node: "n1", Session: session}},
	})
	inc := w.st.Child(timer).Inc
	apply(fsm.Command{Report: &fsm.Report{Key: timer, Inc: inc, Kind: fsm.ReportRunning}})
	apply(fsm.Command{Report: &fsm.Report{Key: slow, Inc: w.st.Child(slow).Inc, Kind: fsm.ReportRunning}})
	apply(fsm.Command{Checkpoint: &fsm.Checkpoint{Key: timer, Inc: inc, Alarms: &fsm.Alarms{Due: 1, Data: []byte("x")}}})
	apply(fsm.Command{Passivate: &fsm.Passivate{Key: timer, Inc: inc}})
	apply(fsm.Command{Report: &fsm.Report{Key: timer, Inc: inc, Kind: fsm.ReportEnded, Reason: sup.ExitShutdown}})
	apply(fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "app"}}) // it waits for slow, and refuses activations
	w.lead()
	w.step(TimeAgreed{Offset: -w.now, Until: w.now + 1000*second})
	w.ready("n1")
	attempts := 0
	for range 300 {
		w.renew("n1", 2*second)
		w.run(second)
		for _, p := range of[Propose](w.seen()) {
			attempts += len(slices.DeleteFunc(slices.Clone(p.Entry.Commands), func(c fsm.Command) bool { return c.Activate == nil }))
		}
	}
	w.want(attempts == 10, "%d activations in five minutes", attempts)
}
