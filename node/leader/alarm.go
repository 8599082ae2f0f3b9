package leader

import (
	"time"

	"github.com/supnode/supnode/fsm"
)

// The delay after a refused activation doubles within these bounds. The leader never gives up, since
// an alarm is delivered at least once.
const minWakeRetry, maxWakeRetry = int64(time.Second), int64(time.Minute)

// Passive children with an alarm share the timers, the agreed time and the command limit of scheduled
// children. An idle alarm costs one heap entry.

func hasWakeTime(c *fsm.Child) bool {
	_, ok := c.WakeAt()
	return ok
}

// examineAlarm returns the command that activates a passive child whose alarm is due, or sets its timer.
func (m *Machine) examineAlarm(c *fsm.Child) *fsm.Command {
	s := &m.scheduler
	at, _ := c.WakeAt()
	if at > (m.now+s.time.Offset)/millisecond || m.now >= s.time.Until {
		s.due.set(c.Key, max(at, 0)) // the distant past does not fit into nanoseconds
		return nil
	}
	return &fsm.Command{Activate: &fsm.Activate{Key: c.Key}}
}

// wakeCommitted is called with the result of such a command.
func (m *Machine) wakeCommitted(a *fsm.Activate, res fsm.Result) {
	s := &m.scheduler
	delay := min(max(2*s.wakeRetry[a.Key], minWakeRetry), maxWakeRetry)
	m.scheduleCommitted(a.Key)
	if c := m.st.Child(a.Key); res.Status == fsm.Refused && c != nil && hasWakeTime(c) {
		s.wakeRetry[a.Key] = delay
		s.review.set(a.Key, m.now+delay)
	}
}
