package leader

import (
	"time"

	"github.com/supnode/supnode/fsm"
)

// wakeRetry is the delay before a child whose activation was refused is activated again.
const wakeRetry = int64(time.Second)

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
	m.scheduleCommitted(a.Key)
	if res.Status == fsm.Refused {
		m.scheduler.review.set(a.Key, m.now+wakeRetry)
	}
}
