package leader

import (
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestSchedulesAreSilentUntilDueAndNeedAgreedTime(t *testing.T) {
	const count = 3*maxScheduleCommands + 1
	w := newWorld(t)
	spec, _ := sup.Spec{Name: "cron", Children: []sup.ChildSpec{{
		ID: "job", Count: new(count), Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "true"}),
		Schedule: &sup.Schedule{Cron: "@daily"},
	}}}.Prepared()
	w.apply(fsm.Entry{Commands: []fsm.Command{{StartSupervisor: &fsm.StartSupervisor{Spec: spec}}}})
	w.lead()
	offset := time.Date(2030, 1, 1, 23, 58, 0, 0, time.UTC).UnixNano() - w.now
	agree := func() {
		w.step(TimeAgreed{Offset: offset, Until: w.now + 60*second})
		w.run(second)
	}
	agree()
	armed := w.st.Index()
	w.run(50 * second)
	w.want(w.st.Index() == armed, "idle schedules wrote %d entries", w.st.Index()-armed)
	w.run(100 * second)
	w.want(w.st.Index() == armed, "schedules fired after the agreed time had expired")
	agree()
	w.want(w.st.WantingCount() == count, "%d of %d runs began", w.st.WantingCount(), count)
	for _, p := range of[Propose](w.seen()) {
		w.want(len(p.Entry.Commands) <= maxScheduleCommands, "an entry has %d commands", len(p.Entry.Commands))
	}
}
