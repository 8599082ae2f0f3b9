package agent

import (
	"slices"

	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// renewal is a Renew that the leader has not answered.
type renewal struct {
	seq uint64
	// The lease counts from this time, which is read before the renewal is sent. It therefore ends
	// here before it ends for the leader, which counts from the renewal's arrival (A1).
	sentAt Instant
}

// renew asks for a grant once in every renewal interval, and at once after a registration and on a
// new stream (A1).
func (m *Machine) renew() {
	if m.session.IsZero() || !m.hasLeader() {
		return
	}
	if m.now >= m.renewAt {
		// A late renewal does not shift the later ones, so the agents' renewals stay spread out.
		m.renewAt = m.now + m.renewPeriod() - (m.now-m.renewAt)%m.renewPeriod()
		m.sendRequest(m.newRenewal())
	}
	m.wakeBy(m.renewAt)
}

// newRenewal creates a renewal and records now as the start of the requested lease.
func (m *Machine) newRenewal() lease.FromAgent {
	m.renewSeq++
	if len(m.pendingRenewals) == maxPendingRenewals {
		m.pendingRenewals = slices.Delete(m.pendingRenewals, 0, 1)
	}
	m.pendingRenewals = append(m.pendingRenewals, renewal{seq: m.renewSeq, sentAt: m.now})
	left := m.leaseLeft()
	if m.restart.stage == retracting {
		left = min(left, 1) // ask for an urgent grant, because it ends the restart
	}
	return lease.FromAgent{Renew: &lease.Renew{Session: m.session, Seq: m.renewSeq, Left: left}}
}

// handleGrant extends the deadline to TTL after the renewal was sent, regardless of when the grant
// arrived (A1).
func (m *Machine) handleGrant(g lease.Grant) {
	malformed := g.TTL <= 0 || g.Fence < 0
	if !m.isCurrentSession(g.Session) || malformed {
		return
	}
	i := slices.IndexFunc(m.pendingRenewals, func(r renewal) bool { return r.seq == g.Seq })
	if i < 0 {
		return
	}
	until := m.pendingRenewals[i].sentAt + g.TTL
	if m.mutant(LeaseFromAnswer) {
		until = m.now + g.TTL
	}
	if m.cfg.local {
		until = endless
	}
	m.pendingRenewals = slices.Delete(m.pendingRenewals, 0, i+1) // older renewals could only grant an earlier deadline
	m.fenceBudget, m.stagger = g.Fence, g.Stagger
	m.adoptLeaseSettings(g.TTL, g.H)
	m.grantedUntil, m.stream.granted = max(m.grantedUntil, until), true
	if until <= m.deadline || until <= m.now {
		return
	}
	first := m.deadline == 0
	if !first {
		m.minLeft = min(m.minLeft, m.deadline-m.now)
	}
	m.setDeadline(until)
	if first && !m.marks.lost.IsZero() {
		// The session has resumed every keep command of the last one, also those whose exit was lost in a
		// crash. Only a list of the children makes the leader ask about them.
		m.stream.listAt = m.now
	}
	if first {
		early := m.earlySpawns
		m.earlySpawns = nil
		for _, sp := range early {
			m.handleSpawn(sp)
		}
	}
}

// isCurrentSession reports whether the node has a session, and s is that session.
func (m *Machine) isCurrentSession(s sup.Session) bool { return !m.session.IsZero() && s == m.session }

// setDeadline moves the end of the lease and tells the gate and the runners.
func (m *Machine) setDeadline(at Instant) {
	m.deadline = at
	m.emit(Lease{Session: m.session, Deadline: at, Fence: m.fenceBudget})
}

// leaseLeft returns the remaining time of the lease, or 0.
func (m *Machine) leaseLeft() int64 {
	if m.session.IsZero() {
		return 0
	}
	if m.deadline == endless {
		return m.ttl
	}
	return max(0, m.deadline-m.now)
}

// hasLease reports whether children may run and be started now (A2).
func (m *Machine) hasLease() bool {
	if m.mutant(NoSelfFence) || m.mutant(FenceNotFirst) {
		return !m.session.IsZero() && m.deadline != 0
	}
	return m.leaseLeft() > 0
}

// renewPeriod returns the renewal interval, but at least a millisecond. Other unanswered requests
// are repeated at this interval too.
func (m *Machine) renewPeriod() int64 { return max(m.renewInterval, 1e6) }

// lapseIfExpired ends the session if the lease has expired. It runs at the beginning of every step,
// so that no event is handled under an expired lease (A3).
func (m *Machine) lapseIfExpired() {
	if m.deadline != 0 && m.now >= m.deadline && !m.mutant(NoSelfFence) {
		m.lapse(notRenewed)
	}
}

// lapse ends the session permanently and fences its children, except for keep commands (A3, A4). The
// process exits if a fenced child still runs at exitAt.
func (m *Machine) lapse(why string) {
	if m.session.IsZero() {
		return
	}
	m.lapses++
	m.lapseReason = why
	m.fenced = len(m.children) - m.keepCommands
	if m.fenced > 0 {
		for _, c := range m.children { // any order: each is changed independently
			c.fenced = !c.keep
		}
		m.exitAt = Lease{Deadline: m.deadline, Fence: m.fenceBudget}.exitAt(m.now)
	}
	m.abandonRestart(why)
	m.session, m.deadline, m.grantedUntil, m.stream.listAt = sup.Session{}, 0, 0, 0
	m.pendingRenewals, m.earlySpawns, m.registration = nil, nil, registerAttempt{}
	if !m.mustResume() { // Register will free every slot of the session
		m.marks, m.reports = newMarks(), newReports()
	}
	m.emit(Fence{})
}

// graceAfterPause is half of the fence budget of the default lease, in ns.
const graceAfterPause = 250e6

// Grace returns how long a process that notices the end of the lease at the given time may take to
// read its guardian's reports that the commands have exited (A3). That is normally half of the fence
// budget.
//
// A process that is more than one and a half fence budgets late was paused for so long that the
// protocol no longer rules out an overlap. A very short grace would then mostly kill nodes that are
// about to recover, and their keep commands, so such a process gets at least 250 ms.
func (l Lease) Grace(noticed Instant) int64 {
	if noticed-l.Deadline > l.Fence+l.Fence/2 {
		return max(l.Fence/2, graceAfterPause)
	}
	return l.Fence / 2
}

// exitAt returns when the process exits if a fenced child remains.
func (l Lease) exitAt(noticed Instant) Instant {
	if l.Deadline == endless {
		l.Deadline = noticed
	}
	return max(l.Deadline+l.Fence, noticed+l.Grace(noticed))
}
