package leader

import (
	"cmp"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxWaking bounds the activated children that have yet to handle their alarms. A burst thus
	// proceeds at the speed of the nodes, instead of piling up work that would delay their renewals.
	maxWaking = 512
	// wakeTimeout is how long a child counts towards maxWaking, so that slow handlers and children
	// without a node only delay the others.
	wakeTimeout = int64(2 * time.Second)
	// The delay after a refused activation doubles within these bounds. The leader never gives up, since
	// an alarm is delivered at least once.
	minWakeRetry, maxWakeRetry = int64(time.Second), int64(time.Minute)
)

// alarms activates the passive children whose alarms are due. Until then, each child costs one
// entry in the scheduler's timer heaps, which follow the wall time on which the voters agree.
type alarms struct {
	overdue timerHeap         // children to activate, by due time in Unix milliseconds
	waking  timerHeap         // activated children, by the Instant at which wakeTimeout ends
	retry   map[sup.Key]int64 // the last delay of each child whose activation was refused
}

func hasWakeTime(c *fsm.Child) bool {
	_, ok := c.WakeAt()
	return ok
}

// wakeLimit returns maxWaking, or Config.Most, with which the simulation reaches the bound with few
// children.
func (m *Machine) wakeLimit() int { return cmp.Or(m.cfg.Most, maxWaking) }

// examineAlarm queues a passive child whose alarm is due, or sets its timer.
func (m *Machine) examineAlarm(c *fsm.Child) {
	s := &m.scheduler
	if m.mutant(AlarmsNotInherited) && !s.active { // only startScheduler has seen c
		return
	}
	if c.InitRetry != nil && m.awaitsRetry(c.Key, *c.InitRetry) {
		return
	}
	at, _ := c.WakeAt()
	if at > m.wallTime() || m.now >= s.agreed.Until {
		s.due.set(c.Key, max(at, 0)) // the distant past does not fit into nanoseconds
	} else {
		s.alarms.overdue.set(c.Key, at)
	}
}

// nextActivationAt returns when the next overdue child can be activated, or never.
func (m *Machine) nextActivationAt() Instant {
	s := &m.scheduler
	switch {
	case s.alarms.overdue.len() == 0 || len(s.proposed) >= maxScheduleCommands:
		return never
	case s.alarms.waking.len() < m.wakeLimit():
		return m.now
	case m.mutant(WakeSlotNeverFreed):
		return never
	}
	_, timeout := s.alarms.waking.first()
	return timeout
}

// activateOverdue activates overdue children, the earliest first.
func (m *Machine) activateOverdue() {
	a := &m.scheduler.alarms
	for m.nextActivationAt() <= m.now {
		if a.waking.len() >= m.wakeLimit() {
			slowest, _ := a.waking.first()
			a.waking.remove(slowest)
		}
		k, _ := a.overdue.first()
		a.overdue.remove(k)
		a.waking.set(k, m.now+wakeTimeout)
		m.proposeFor(k, fsm.Command{Activate: &fsm.Activate{Key: k, Create: m.st.CreatesRecipient(k)}})
	}
}

// activationApplied handles the result of an Activate, and retries a refused one with a backoff.
func (m *Machine) activationApplied(k sup.Key, res fsm.Result) {
	s := &m.scheduler
	delay := min(max(2*s.alarms.retry[k], minWakeRetry), maxWakeRetry)
	m.scheduleCommitted(k)
	if res.Status == fsm.Refused && m.needsActivation(k) {
		s.alarms.waking.remove(k)
		s.alarms.retry[k] = delay
		s.review.set(k, m.now+delay)
	}
}

// needsActivation reports whether a child still has an alarm or a durable message to be activated for.
func (m *Machine) needsActivation(k sup.Key) bool {
	c := m.st.Child(k)
	return c != nil && hasWakeTime(c) || m.hasMessage(k)
}

// alarmsSaved is called after a child has saved its alarms, as it does when it has handled one. If
// no further alarm is due, the child stops counting towards maxWaking.
func (m *Machine) alarmsSaved(c *fsm.Checkpoint) {
	if (len(c.Alarms.Data) == 0 || c.Alarms.Due > m.wallTime()) && !m.mutant(WakeSlotNeverFreed) {
		m.scheduler.alarms.waking.remove(c.Key)
	}
}
