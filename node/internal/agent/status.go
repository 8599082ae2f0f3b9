package agent

import sup "github.com/supnode/supnode/supervisor"

// Status is an agent's own view of itself, for readiness checks and tests. Its instants are readings
// of this host's clock.
type Status struct {
	Session  sup.Session  // zero if the node has none
	Gen      uint64       // the highest generation seen
	Deadline Instant      // the end of the lease, or zero without a grant
	Live     bool         // children may run
	Leader   sup.NodeName // the connected leader, or empty
	Differs  string       // how the configured settings differ from the cluster settings
	Waiting  bool         // another instance of the node holds a session that must end first (P5)
	Leaving  bool
	Resuming bool // the process has replaced another, and the cluster has yet to confirm that
	Over     bool // Exit, Left or Rejected was emitted

	Children                    int // local children in any phase
	Starting, Running, Stopping int
	Fenced                      int // fenced children whose exit is not confirmed
	Unacknowledged              int // reports that no leader has acknowledged

	Keeps     int    // commands that survive a lapse
	Discarded string // why such commands were killed, until the next registration

	Lapses        uint64 // how many sessions of this process have lapsed
	LastLapse     string // why the latest one lapsed
	RefusedSpawns uint64 // spawns that were stale or arrived while leaving
	MinLeft       int64  // the least time that was left when a grant arrived, ns; -1 if never renewed
}

// Status is the agent's view as of the last step.
func (m *Machine) Status() Status {
	s := Status{
		Session: m.session, Gen: m.gen, Deadline: m.deadline, Live: m.leaseLeft() > 0,
		Differs: m.settingsDiff, Waiting: m.awaitsOtherInstance, Leaving: m.leave.active, Over: m.finished,
		Children: len(m.children),
		Starting: m.phases[starting], Running: m.phases[running], Stopping: m.phases[stopping],
		Keeps: m.keepCommands, Discarded: m.discardReason,
		Fenced: m.fenced, Unacknowledged: len(m.reports.unacked),
		Lapses: m.lapses, LastLapse: m.lapseReason, RefusedSpawns: m.refusedSpawns, MinLeft: -1,
	}
	s.Resuming = m.restart.needsResume && !m.restart.active() && m.restart.failure == ""
	if m.minLeft != never {
		s.MinLeft = m.minLeft
	}
	if m.hasLeader() {
		s.Leader = m.stream.leader
	}
	return s
}
