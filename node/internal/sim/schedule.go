package sim

import (
	"fmt"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/internal/manifest/calendar"
	"github.com/supnode/supnode/node/internal/leader"
	sup "github.com/supnode/supnode/supervisor"
)

// clockPlan selects the wall clocks of a history with scheduled children.
type clockPlan int

const (
	noSchedules   clockPlan = iota
	oneWrongClock           // one host's clock jumps by up to a year; the others are nearly right
	allClocksJump           // all clocks race through a daylight saving change, and sometimes jump back
)

const cronSupervisor sup.Name = "cron"

// scheduledJobs are the children of cronSupervisor. "hangs" never exits on its own.
var scheduledJobs = []struct {
	id       sup.ChildID
	schedule sup.Schedule
}{
	{"tick", sup.Schedule{Every: 1e9, Jitter: 900e6, StartDeadline: 2e9}},
	{"retries", sup.Schedule{Every: 1e9, Retries: 2, Overlap: sup.OverlapWait, Missed: sup.MissedSkip}},
	{"hangs", sup.Schedule{Every: 2e9, Timeout: 1500e6}},
	{"nightly", sup.Schedule{Cron: "30 2 * * *", TimeZone: "Europe/Berlin"}},
}

// schedules holds the wall clocks, and every start of a scheduled command as the hosts saw it.
type schedules struct {
	offset, highest int64 // wall time minus true time, now and at most
	wrong           *host
	wrongBy         int64
	runs            map[string]*observedRun // by child and scheduled time
	afterFaults     map[sup.ChildID]int     // runs that began after the faults ended
	pending         string                  // why the history cannot end yet
}

type observedRun struct {
	id     uint64
	starts int
}

func (w *World) beginSchedules() {
	if w.plan.Clocks == noSchedules {
		return
	}
	// Berlin skips 02:30 on the first night, and repeats it on the second.
	night := pick(w, []time.Time{time.Date(2027, 3, 27, 23, 45, 0, 0, time.UTC), time.Date(2027, 10, 30, 23, 45, 0, 0, time.UTC)})
	s := &w.schedules
	*s = schedules{offset: night.UnixNano(), wrong: pick(w, w.hosts), runs: map[string]*observedRun{}, afterFaults: map[sup.ChildID]int{}}
	s.pending = "the schedules have not started"
	w.every(300*millisecond, tagClient, func() bool {
		const minute, year = 60 * second, 365 * 86400 * second
		switch s.highest = max(s.highest, s.offset); {
		case w.plan.Clocks == oneWrongClock:
			s.wrongBy = pick(w, []int64{year, -year, 2 * minute, -2 * minute})
		case w.calm:
			s.offset = s.highest
		default:
			s.offset += pick(w, []int64{0, -2 * second, -2 * second, -5 * minute, 15 * minute, 25 * minute})
		}
		return true
	})
	w.operateSchedules()
}

// operateSchedules edits, pauses and runs the schedules during the faults. Afterwards it waits for
// new runs, which shows that nothing is blocked, and stops the supervisor.
func (w *World) operateSchedules() {
	s := &w.schedules
	c := fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: w.cronManifest()}}
	if !w.calm && len(s.runs) > 0 && w.percent(60) {
		action := pick(w, []sup.ScheduleAction{sup.ScheduleRun, sup.SchedulePause, sup.ScheduleResume, sup.ScheduleResume})
		c = fsm.Command{ControlSchedule: &fsm.ControlSchedule{Key: sup.Key{Supervisor: cronSupervisor, Child: "retries"}, Action: action}}
	}
	s.pending = fmt.Sprintf("too few scheduled runs after the faults: %v", s.afterFaults)
	if s.afterFaults["tick"] >= 2 && s.afterFaults["hangs"] >= 2 {
		c = fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: cronSupervisor}}
	}
	newRequest(w.people[0], c, func(fsm.Result, int64) {
		if c.StopSupervisor != nil {
			s.pending = ""
			return
		}
		w.after(w.upTo(second), tagClient, w.operateSchedules)
	}).send()
}

func (w *World) cronManifest() sup.Spec {
	spec := sup.Spec{Name: cronSupervisor, Selector: sup.Random, Intensity: &sup.Intensity{}} // runs must never count
	for _, job := range scheduledJobs {
		behavior := behaviorCommand
		if w.plan.Functions {
			behavior = behaviorGo
		}
		spec.Children = append(spec.Children, sup.ChildSpec{
			ID: job.id, Behavior: behavior, Args: sup.Args(w.upTo(1)), Schedule: &job.schedule,
			ShutdownTimeout: new(sup.Duration(200 * millisecond)), Backoff: &sup.Backoff{Initial: sup.Duration(50 * millisecond)},
		})
	}
	return spec.WithDefaults()
}

// sampleError is how far ahead a correct clock may read.
const sampleError = 50 * millisecond

// sampleClocks gives a leader the agreed time. It samples more often than a real leader, because
// histories are short.
func (l *leadership) sampleClocks() {
	w, s := l.w, &l.w.schedules
	if l.over || w.plan.Clocks == noSchedules && w.plan.Sleepers == 0 && !w.plan.Traders {
		return
	}
	var voters []*host
	for _, h := range w.hosts {
		if !h.gone && votes(w.raft.conf, h.disk.id) {
			voters = append(voters, h)
		}
	}
	minority := len(voters) >= 3
	if w.mutant.is("leader_clock_trusted") {
		voters = []*host{l.p.h}
	}
	var offsets []int64
	for _, h := range voters {
		wall := w.now + s.offset + w.upTo(sampleError)
		if h == s.wrong && minority {
			wall += s.wrongBy
		}
		if h == l.p.h || h.proc != nil && w.net.joined(l.p.h, h) {
			offsets = append(offsets, wall-l.p.h.local())
		}
	}
	if offset, ok := calendar.Agree(offsets, len(voters)); ok {
		l.event(leader.TimeAgreed{Offset: offset, Until: l.p.h.local() + int64(calendar.SampleLifetime)})
	}
	l.p.post(400*millisecond, tagWake, sourceTimer, l.sampleClocks)
}

// attemptStarted checks the start of a scheduled command against the guarantees (I12), and lets the
// command exit soon.
func (w *World) attemptStarted(l *life, a *lease.Attempt) {
	if l.key.Supervisor != cronSupervisor {
		return
	}
	s, id := &w.schedules, l.key.Child
	if a == nil {
		w.fail("I12", "%s starts outside a run", l.key)
	}
	at := time.UnixMilli(a.ScheduledAt).UTC()
	label, retries := at.String(), 0
	switch {
	case at.Year() < 2000: // a manual run carries the entry's wall time, which is the true time here
		label = fmt.Sprint("manual run ", a.Run)
	case id == "nightly":
		label = at.Format(time.DateOnly)
		w.stats.NightlyRuns++
	}
	if id == "retries" {
		retries = 2
	}
	run := s.runs[string(id)+label]
	if run == nil {
		run = &observedRun{id: a.Run}
		s.runs[string(id)+label] = run
		if w.stats.Runs++; w.calm {
			s.afterFaults[id]++
		}
	}
	switch run.starts++; {
	case run.id != a.Run:
		w.fail("I12", "%s runs %s twice, as runs %d and %d", l.key, label, run.id, a.Run)
	case run.starts > 1+retries:
		w.fail("I12", "%s starts %d times for %s", l.key, run.starts, label)
	case at.UnixNano() > w.now+max(s.highest, s.offset)+int64(calendar.MaxSkew):
		w.fail("I12", "%s runs %s early", l.key, label)
	}
	w.after(w.between(70*millisecond, 1200*millisecond), tagRunner, func() {
		if id != "hangs" {
			w.finishAttempt(l)
		}
	})
}

func (w *World) finishAttempt(l *life) {
	switch {
	case l.dead || l.stopping:
	case l.suspended:
		w.after(100*millisecond, tagRunner, func() { w.finishAttempt(l) })
	default:
		l.end(pick(w, []sup.ExitReason{sup.ExitNormal, sup.ExitError}))
	}
}

// mutateSchedules rewrites an entry so that Apply behaves as if a rule were missing.
func mutateSchedules(name string, s *fsm.State, e fsm.Entry) fsm.Entry {
	for _, c := range e.Commands {
		switch {
		case name == "cursor_follows_clock" && c.Establish != nil:
			for child := range s.Scheduled() {
				reset := &fsm.ControlSchedule{Key: child.Key, Action: sup.ScheduleReset}
				e.Commands = append(e.Commands, fsm.Command{ControlSchedule: reset})
			}
		case name == "restore_catches_up" && c.AdvanceSchedule != nil:
			if child := s.Child(c.AdvanceSchedule.Key); child != nil && !child.Schedule.Armed && child.Schedule.Cursor.At != 0 {
				c.AdvanceSchedule.Cursor = child.Schedule.Cursor
			}
		case name == "failed_start_is_free" && c.Report != nil:
			c.Report.Unfit = c.Report.Key.Supervisor == cronSupervisor
		}
	}
	return e
}
