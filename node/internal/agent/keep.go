package agent

import "slices"

// Commands with on_disconnect: keep survive a lapse, together with the marks and unacknowledged
// reports. The next registration asks to resume them (K3, K4).

// leaderTracks reports whether the leader expects reports about a child, as opposed to one that is
// being killed because its session has ended.
func (m *Machine) leaderTracks(c *child) bool { return c.keep || c.session == m.session }

// mustResume reports whether a keep command, or the unacknowledged exit of one, has to carry over
// into the next session.
func (m *Machine) mustResume() bool {
	return m.keepCommands > 0 || slices.ContainsFunc(m.reports.queue, func(r *report) bool { return r.keep && !r.acked })
}

// endSession is a lapse that also kills the keep commands. The next registration waits for their
// exit, because it frees their slots.
func (m *Machine) endSession(why string) {
	m.lapse(why)
	if m.registration.resumes {
		m.registration = registerAttempt{}
	}
	m.marks, m.reports = newMarks(), newReports()
	if m.keepCommands == 0 {
		return
	}
	m.keepCommands, m.discardReason = 0, why
	for _, k := range m.sortedKeys() {
		if c := m.children[k]; c.keep {
			c.keep = false
			m.emit(Kill{Key: k, Inc: c.inc})
		}
	}
}
