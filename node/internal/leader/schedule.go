package leader

import (
	"cmp"
	"math"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/internal/manifest/calendar"
	sup "github.com/supnode/supnode/supervisor"
)

// maxScheduleCommands bounds the schedule commands in flight, and the schedules examined per step.
const maxScheduleCommands = 256

const millisecond = int64(time.Millisecond)

// TimeAgreed carries the wall time on which a majority of the voters agree (T1). Without one, no
// schedule fires.
type TimeAgreed struct {
	Offset int64   // Unix time minus Instant, in nanoseconds
	Until  Instant // when the agreement expires
}

func (TimeAgreed) leaderEvent() {}

// The mutants of the scheduler.
const (
	ScheduleIgnoresLocalTime Mutant = "schedule_ignores_local_time" // T4: only instants are compared
	ScheduleNeverExpires     Mutant = "schedule_never_expires"      // T8: timeouts are not enforced
)

// scheduler proposes the runs of scheduled children. An idle schedule costs one heap entry.
type scheduler struct {
	agreed   TimeAgreed       // the latest agreement on the wall time
	due      timerHeap        // by the next scheduled time, in Unix milliseconds
	review   timerHeap        // by Instant: children that changed, and run deadlines
	proposed map[sup.Key]bool // children for which a command is queued or proposed
	active   bool             // a schedule, an alarm or a durable message has needed a timer in this term
	alarms   alarms
	// uncreated holds the missing recipients that wait for their supervisor, oldest first.
	uncreated map[sup.Name]*timerHeap
}

func (m *Machine) startScheduler() {
	m.scheduler.proposed, m.scheduler.alarms.retry = map[sup.Key]bool{}, map[sup.Key]int64{}
	m.scheduler.uncreated = map[sup.Name]*timerHeap{}
	for c := range m.st.Scheduled() {
		m.scheduleChanged(c.Key)
	}
	for c := range m.st.Sleeping() {
		m.scheduler.review.set(c.Key, m.now)
	}
	for k := range m.st.Recipients() {
		if !m.mutant(MessagesNotInherited) {
			m.scheduleChanged(k)
		}
	}
}

// agreedTime returns the Agreed field of the next entry.
func (m *Machine) agreedTime() int64 {
	s := &m.scheduler
	if !s.active || m.now >= s.agreed.Until || !feature.RunRecords.In(m.st.Version()) {
		return 0
	}
	return m.wallTime()
}

// wallTime returns the Unix time in milliseconds, according to the last agreement.
func (m *Machine) wallTime() int64 { return (m.now + m.scheduler.agreed.Offset) / millisecond }

// needsScheduler reports whether a child has a schedule, an alarm to be activated for, or a durable
// message.
func (m *Machine) needsScheduler(k sup.Key) bool {
	c := m.st.Child(k)
	return c != nil && (c.Schedule != nil || hasWakeTime(c)) || m.hasMessage(k)
}

// scheduleChanged is called for every child that an entry has changed.
func (m *Machine) scheduleChanged(k sup.Key) {
	s := &m.scheduler
	s.alarms.overdue.remove(k)
	if keys := s.uncreated[k.Supervisor]; keys != nil {
		keys.remove(k)
	}
	if m.needsScheduler(k) {
		s.review.set(k, m.now)
		s.active = true
	} else {
		s.review.remove(k)
		s.due.remove(k)
		delete(s.alarms.retry, k)
	}
}

func (m *Machine) scheduleCommitted(k sup.Key) {
	delete(m.scheduler.proposed, k)
	m.scheduleChanged(k)
}

// nextSchedule returns the schedule to examine next and when, or never.
func (m *Machine) nextSchedule() (sup.Key, Instant) {
	s := &m.scheduler
	if len(s.proposed) >= maxScheduleCommands {
		return sup.Key{}, never
	}
	k, at := s.review.first()
	// Compare in milliseconds: a distant time does not fit into nanoseconds.
	if next, ms := s.due.first(); m.now < s.agreed.Until && ms <= (s.agreed.Until+s.agreed.Offset)/millisecond {
		if due := ms*millisecond - s.agreed.Offset; due < at {
			return next, due
		}
	}
	return k, at
}

func (m *Machine) scheduleWake() Instant {
	_, at := m.nextSchedule()
	return max(min(at, m.nextActivationAt()), m.now+1)
}

func (m *Machine) runSchedules() {
	s := &m.scheduler
	for range maxScheduleCommands {
		k, at := m.nextSchedule()
		if at > m.now {
			return
		}
		s.review.remove(k)
		s.due.remove(k)
		switch c := m.st.Child(k); {
		case k.Child == "" && s.uncreated[k.Supervisor] != nil:
			m.examineSupervisor(k.Supervisor)
			continue
		case s.proposed[k]:
			continue
		case c == nil:
		case c.Schedule != nil:
			if cmd := m.examineSchedule(c); cmd != nil {
				m.proposeFor(k, *cmd)
			}
		case hasWakeTime(c):
			m.examineAlarm(c)
		}
		m.examineMessages(k)
	}
}

// proposeFor queues the one command that the scheduler may have in flight for a child.
func (m *Machine) proposeFor(k sup.Key, cmd fsm.Command) {
	m.scheduler.proposed[k] = true
	m.queues.own = append(m.queues.own, newItem(cmd, 0))
}

// examineSchedule returns the command that a scheduled child needs now, or sets its timers.
func (m *Machine) examineSchedule(c *fsm.Child) *fsm.Command {
	s, st, spec := &m.scheduler, c.Schedule, c.LatestSpec().Schedule
	if deadline := c.RunDeadline(); deadline != 0 && !m.mutant(ScheduleNeverExpires) {
		if deadline <= m.clusterTime() {
			return &fsm.Command{ExpireRun: &fsm.ExpireRun{Key: c.Key}}
		}
		s.review.set(c.Key, m.instantOf(deadline))
	}
	limit, _ := c.WaitLimit()
	switch {
	case limit == 0 || !feature.RunRecords.In(m.st.Version()):
		limit = math.MaxInt64
	case limit <= m.agreedTime():
		return &fsm.Command{ExpireRun: &fsm.ExpireRun{Key: c.Key}}
	default:
		s.due.set(c.Key, limit)
	}
	cal, invalid := spec.Calendar()
	if invalid != nil || !m.st.MayAdvance(c) { // ScheduleInfo reports a zone that this host lacks
		return nil
	}
	cursor, now := calendar.Cursor(st.Cursor), m.wallTime()
	var delay int64 // the cursor ignores jitter, so that changing it repeats no time
	if st.Armed {
		delay = spec.Delay(c.Key).Milliseconds()
		now -= delay
	}
	advance := &fsm.AdvanceSchedule{Key: c.Key, Revision: st.Revision, Cursor: fsm.Cursor(cal.Advance(cursor, now))}
	if m.mutant(ScheduleIgnoresLocalTime) {
		_, offset := cal.Time(calendar.Cursor{At: now}).Zone()
		cursor.Local = cursor.At + int64(offset)*1000
	}
	var next calendar.Cursor // an unarmed schedule is due immediately
	if st.Armed {
		var ok bool
		if next, ok = cal.Next(cursor); !ok {
			next.At = math.MaxInt64 - delay
		}
	}
	if next.At > now || m.now >= s.agreed.Until {
		s.due.set(c.Key, min(next.At+delay, limit))
		return nil
	}
	if st.Armed && spec.Overlap != sup.OverlapWait && m.mayHaveDied(c) { // a dead run must not make this one an overlap
		s.review.set(c.Key, m.now+m.st.Lease().H)
		return nil
	}
	if st.Armed {
		advance.Due, advance.Missed = cal.WithGrace(spec.StartWithin()).Due(cursor, now, spec.StartWithin() > 0)
	} else if gap := st.Gap; gap != nil {
		former := firstTime(cmp.Or(gap.Former, spec), cursor, gap.Since, min(gap.Changed, now))
		advance.Missed = cmp.Or(former, firstTime(spec, cursor, max(gap.Since, gap.Changed), now))
	}
	return &fsm.Command{AdvanceSchedule: advance}
}

// mayHaveDied reports whether c is placed on a node that is out of contact, but still has its session.
func (m *Machine) mayHaveDied(c *fsm.Child) bool {
	v := m.syncMemberByName(c.Node)
	return v != nil && v.hasLiveSession(c.Session) && !v.connected()
}

// firstTime returns the first time of a schedule after both cursor and since, or 0 if there is none up
// to until.
func firstTime(s *sup.Schedule, cursor calendar.Cursor, since, until int64) int64 {
	if cal, invalid := s.Calendar(); invalid == nil {
		if next, ok := cal.Next(cal.Advance(cursor, since)); ok && next.At <= until {
			return next.At
		}
	}
	return 0
}

// awaitsRuns reports whether a cluster that is shutting down should let its runs finish before the
// children of v stop. Runs on other nodes count too, because they need a quorum and the stop order
// spans nodes.
func (m *Machine) awaitsRuns(v *member) bool {
	if !m.scheduler.active || !m.awaitsJobs(v) {
		return false
	}
	for c := range m.st.Scheduled() {
		if w := m.members[c.Node]; w != nil && w.connected() && w.stopped == nil && m.awaitsJobs(w) {
			return true
		}
	}
	return false
}

// attemptOf identifies the run for which c is spawned, or returns nil if c is not scheduled.
func attemptOf(c *fsm.Child) *lease.Attempt {
	if c.Schedule == nil || c.Schedule.Run == nil {
		return nil
	}
	run := c.Schedule.Run
	return &lease.Attempt{Run: run.ID, ScheduledAt: run.ScheduledAt, Number: run.Attempts}
}
