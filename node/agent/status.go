package agent

import sup "github.com/supnode/supnode/supervisor"

// Status is an agent's own view of itself, for readyz and for tests. Instants are BOOTTIME of this host.
type Status struct {
	Session  sup.Session  // zero = none
	Gen      uint64       // the highest generation seen
	Deadline Instant      // of the lease; 0 = no grant
	Live     bool         // children may run
	Leader   sup.NodeName // the connected leader; empty = none
	Differs  string       // how the config file differs from the cluster settings
	Waiting  bool         // for the end of a session that another instance of the node holds (P5)
	Leaving  bool
	Resuming bool // the process has replaced another, and the cluster has yet to confirm that
	Over     bool // Exit, Left or Rejected was emitted

	Children                    int // local children in any phase
	Starting, Running, Stopping int
	Fenced                      int // fenced children whose exit is not confirmed
	Unacknowledged              int // reports that no leader has acknowledged

	Keeps     int    // commands that survive a lapse
	Discarded string // why such commands were killed, until the next registration

	Lapses        uint64
	LastLapse     string // human-readable reason
	RefusedSpawns uint64 // spawns that were stale or arrived while leaving
	MinLeft       int64  // lowest remaining lease time at a renewal, ns; -1 = never renewed
}

// Status is the agent's view as of the last step.
func (m *Machine) Status() Status {
	s := Status{
		Session: m.session, Gen: m.gen, Deadline: m.deadline, Live: m.leaseLeft() > 0,
		Differs: m.settingsDiff, Waiting: m.awaitsOtherInstance, Leaving: m.leave.active, Over: m.finished,
		Children: len(m.children), Starting: m.phases[starting], Running: m.phases[running], Stopping: m.phases[stopping],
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
