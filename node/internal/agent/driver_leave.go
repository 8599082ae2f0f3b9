package agent

import (
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// StopTime returns the time that a leave needs for each child to get its whole shutdown timeout, at most limit.
func (d *Driver) StopTime(limit time.Duration) (needed time.Duration) {
	_ = d.call(func() { needed = time.Duration(d.machine.stopTime(int64(limit))) }) // an agent that has stopped has no children
	return needed
}

// stopTime adds up the timeouts, because children stop one after another. The longest counts twice, since
// beginLeave reserves at most half of the time for it. The general default does not count, as a node can have
// thousands of actors that stop at once.
func (m *Machine) stopTime(limit int64) int64 {
	var sum, longest int64
	for _, c := range m.children { // any order: a sum and a maximum
		switch timeout := c.shutdownTimeout; {
		case timeout < 0 || timeout >= limit:
			return limit
		case timeout > int64(sup.DefaultShutdownTimeout):
			sum, longest = min(sum+timeout, limit), max(longest, timeout)
		}
	}
	return min(sum+longest, limit)
}
