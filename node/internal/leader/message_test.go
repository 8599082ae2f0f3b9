package leader

import (
	"fmt"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestMissingRecipientsShareOneTimer(t *testing.T) {
	const count = maxScheduleCommands + 50
	w := newWorld(t)
	w.quick = true
	session, sender := w.member("n1"), sup.Key{Supervisor: "app", Child: "sender"}
	app, _ := sup.Spec{Name: "app", Children: []sup.ChildSpec{{ID: "sender", Behavior: "job"}}}.Prepared()
	w.apply(fsm.Entry{
		Commands:   []fsm.Command{{StartSupervisor: &fsm.StartSupervisor{Spec: app}}},
		Placements: []fsm.Placement{{Key: sender, Node: "n1", Session: session}},
	})
	write := &fsm.Checkpoint{Key: sender, Inc: w.st.Child(sender).Inc, Seq: 1}
	for i := range 2 * count {
		to := sup.Key{Supervisor: "keys", Child: sup.ChildID(fmt.Sprint(i))}
		write.Sends = append(write.Sends, fsm.Send{Name: to.String(), To: to, Create: i < count})
	}
	w.apply(fsm.Entry{Commands: []fsm.Command{{Checkpoint: write}}})
	w.lead()
	w.ready("n1")
	check := func(keys, timers int) {
		t.Helper()
		w.alive(5 * second)
		created, _ := w.st.Children("keys", "", 2*count, nil)
		got := w.m.scheduler.review.len()
		w.want(len(created) == keys && got == timers, "%d keys and %d timers, want %d and %d", len(created), got, keys, timers)
	}
	allow := func(limit int) {
		keys, _ := sup.Spec{Name: "keys", Strategy: sup.SimpleOneForOne, MaxChildren: limit, ChildTemplate: &sup.ChildSpec{Behavior: "job"}}.Prepared()
		w.ask(fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: keys}})
	}
	check(0, 1)
	allow(3)
	check(3, 1)
	allow(2 * count)
	check(count, 0)
}
