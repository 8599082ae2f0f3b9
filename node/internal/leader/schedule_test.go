package leader

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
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
	armed := w.changes()
	w.run(50 * second)
	w.want(w.changes() == armed, "idle schedules wrote %d entries", w.changes()-armed)
	w.run(100 * second)
	w.want(w.changes() == armed, "schedules fired after the agreed time had expired")
	agree()
	w.want(w.st.WantingCount() == count, "%d of %d runs began", w.st.WantingCount(), count)
	for _, p := range of[Propose](w.seen()) {
		w.want(len(p.Entry.Commands) <= maxScheduleCommands, "an entry has %d commands", len(p.Entry.Commands))
	}
}

var jobKey = key("cron", "job")

func applyJob(s sup.Schedule) fsm.Command {
	spec, _ := sup.Spec{Name: "cron", Children: []sup.ChildSpec{{
		ID: "job", Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "true"}), Schedule: &s,
	}}}.Prepared()
	return fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec}}
}

func TestEveryDueTimeLeavesARecord(t *testing.T) {
	const hour = 3600 * second
	hourly, control := sup.Schedule{Cron: "@hourly"}, func(a sup.ScheduleAction) fsm.Command {
		return fsm.Command{ControlSchedule: &fsm.ControlSchedule{Key: jobKey, Action: a}}
	}
	for _, c := range []struct {
		name     string
		schedule sup.Schedule
		commands []fsm.Command // at 02:30, after an outage that began at 00:30
		want     string
	}{
		{"outage", hourly, nil, "02:00 missed; 01:00 active; "},
		{"start deadline", sup.Schedule{Cron: "@hourly", StartDeadline: sup.Duration(hour)}, nil, "02:00 active; 01:00 missed; "},
		{"apply", hourly, []fsm.Command{applyJob(sup.Schedule{Cron: "45 * * * *"})}, "01:00 missed; "},
		{"apply of a past time", sup.Schedule{Cron: "@daily"}, []fsm.Command{applyJob(hourly)}, ""},
		{"pause", hourly, []fsm.Command{control(sup.SchedulePause), control(sup.ScheduleResume)}, "01:00 skipped; "},
		{"restore", hourly, []fsm.Command{{Bump: &fsm.Bump{Gen: 9}}, {Released: &fsm.Released{Gen: 9}}}, "01:00 missed; "},
	} {
		w, wall := newWorld(t), time.Date(2030, 1, 1, 0, 30, 0, 0, time.UTC).UnixNano()
		for _, commands := range [][]fsm.Command{{applyJob(c.schedule)}, c.commands} {
			w.apply(fsm.Entry{Wall: wall, Commands: commands})
			w.lead()
			w.step(TimeAgreed{Offset: wall - w.now, Until: w.now + 60*second})
			w.run(second)
			wall += 2 * hour
		}
		got := ""
		for _, r := range w.st.Child(jobKey).Schedule.Runs() {
			got += fmt.Sprintf("%s %s; ", r.ScheduledAt.Format("15:04"), r.Status)
		}
		w.want(got == c.want, "%s: got %q, want %q", c.name, got, c.want)
	}
}

func TestJitterDelaysRunAndItsStartDeadline(t *testing.T) {
	s := sup.Schedule{Cron: "@daily", Jitter: 30e9, StartDeadline: 5e9}
	delay := int64(s.Delay(jobKey))
	w, wall := newWorld(t), time.Date(2030, 1, 1, 23, 59, 58, 0, time.UTC).UnixNano()
	w.want(delay > second && delay < int64(s.Jitter),
		"Delay(%s) = %d ns, want between 1s and the jitter of %v", jobKey, delay, s.Jitter)
	w.want(s.Delay(key("cron", "other")) != s.Delay(jobKey),
		"two children have the same delay of %d ns, want different delays", delay)
	w.apply(fsm.Entry{Wall: wall, Commands: []fsm.Command{applyJob(s)}})
	w.lead()
	w.step(TimeAgreed{Offset: wall - w.now, Until: w.now + 60*second})
	w.run(delay + second)
	w.want(w.st.Child(jobKey).Schedule.Run == nil, "the run began before its delay")
	w.run(5 * second)
	w.want(w.st.Child(jobKey).Schedule.Run != nil, "no run waits for a node")
	w.run(2 * second)
	runs := w.st.Child(jobKey).Schedule.Runs()
	w.want(len(runs) == 1 && runs[0].Status == sup.RunMissed, "runs %+v", runs)
}

func TestClusterShutdownWaitsForRunsWithinItsTimeout(t *testing.T) {
	w := commanders(t)
	w.m.cfg.OrderedShutdown = true
	w.ask(applyJob(sup.Schedule{Cron: "@daily"}))
	w.ask(fsm.Command{ControlSchedule: &fsm.ControlSchedule{Key: jobKey, Action: sup.ScheduleRun}})
	w.ask(start("app", nil, "web"))
	w.settle()
	w.report(jobKey, fsm.ReportRunning, "")
	w.report(key("app", "web"), fsm.ReportRunning, "")
	at, waited := w.node(key("app", "web")), int64(0)
	for ; len(w.stops(w.seen(), at)) == 0 && waited < 20; waited++ {
		var events []Event
		for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
			goodbye := &lease.Goodbye{Session: w.session[n], Within: (20 - waited) * second}
			events = append(events, w.frame(n, lease.FromAgent{Goodbye: goodbye}), w.renewal(n, 0))
		}
		w.step(events...)
		w.run(second)
	}
	w.want(waited >= 10 && waited < 20, "children were stopped after %d of 20 s", waited)
}

// A time becomes due during an outage, while a run seems to be active on a node that has yet to reconnect.
func TestOverlapIsDecidedOnceTheFateOfTheActiveRunIsKnown(t *testing.T) {
	for _, c := range []struct {
		reconnects bool
		want       sup.RunStatus
	}{{true, sup.RunSkipped}, {false, sup.RunActive}} {
		w := commanders(t)
		w.ask(applyJob(sup.Schedule{Cron: "@daily"}))
		agreeOn := func(day int) {
			w.step(TimeAgreed{Offset: time.Date(2030, 1, day, 12, 0, 0, 0, time.UTC).UnixNano() - w.now, Until: w.now + 60*second})
			w.run(second)
		}
		w.settle()
		agreeOn(1)
		w.ask(fsm.Command{ControlSchedule: &fsm.ControlSchedule{Key: jobKey, Action: sup.ScheduleRun}})
		w.settle()
		w.report(jobKey, fsm.ReportRunning, "")
		w.settle()
		w.lead()
		agreeOn(2)
		if c.reconnects {
			w.up(w.node(jobKey), lease.Held{Key: jobKey, Inc: w.st.Child(jobKey).Inc})
			w.renew(w.node(jobKey), 2*second)
			w.run(second)
		} else {
			w.run(5 * second)
		}
		midnight := time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)
		runs := w.st.Child(jobKey).Schedule.Runs()
		i := slices.IndexFunc(runs, func(r sup.Run) bool { return r.ScheduledAt.Equal(midnight) })
		w.want(i >= 0 && runs[i].Status == c.want, "reconnects %t: got the runs %+v", c.reconnects, runs)
	}
}
