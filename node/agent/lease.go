package agent

import (
	"slices"

	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// renewal is an unanswered Renew. The lease counts from the time at which it was sent.
type renewal struct {
	seq    uint64
	sentAt Instant // s of A1: read before it was sent
}

// renew asks for a grant once every H, and at once after a registration and on a new stream (A1).
func (m *Machine) renew() {
	if m.session.IsZero() || !m.hasLeader() {
		return
	}
	if m.now >= m.renewAt {
		m.renewAt = m.now + m.renewPeriod() - (m.now-m.renewAt)%m.renewPeriod() // a late renewal keeps the phase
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
		left = min(left, 1) // urgent, because the restart ends with the next grant
	}
	return lease.FromAgent{Renew: &lease.Renew{Session: m.session, Seq: m.renewSeq, Left: left}}
}

// handleGrant extends the deadline to TTL after the renewal was sent, regardless of when the grant
// arrived (A1).
func (m *Machine) handleGrant(g lease.Grant) {
	if m.session.IsZero() || g.Session != m.session || g.TTL <= 0 || g.Fence < 0 {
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
	if first {
		early := m.earlySpawns
		m.earlySpawns = nil
		for _, sp := range early {
			m.handleSpawn(sp)
		}
	}
}

func (m *Machine) setDeadline(at Instant) {
	m.deadline = at
	m.emit(Lease{Session: m.session, Deadline: at, Fence: m.fenceBudget})
}

// leaseLeft returns the remaining time of the lease, or 0.
func (m *Machine) leaseLeft() int64 {
	if m.session.IsZero() {
		return 0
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

// renewPeriod is H.
func (m *Machine) renewPeriod() int64 { return max(m.renewInterval, 1e6) }

// lapseIfExpired stops the children if the lease has expired (A3). It runs before every event.
func (m *Machine) lapseIfExpired() {
	if m.deadline != 0 && m.now >= m.deadline && !m.mutant(NoSelfFence) {
		m.lapse("the lease was not renewed in time")
	}
}

// lapse ends the session permanently and fences its children (A3, A4). The process exits if any
// remain at exitAt.
func (m *Machine) lapse(why string) {
	if m.session.IsZero() {
		return
	}
	m.lapses++
	m.lapseReason = why
	if m.fenced = len(m.children) - m.keepCommands; m.fenced > 0 {
		for _, c := range m.children { // any order: each is marked independently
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

// graceAfterPause is F/2 of the default lease, in ns.
const graceAfterPause = 250e6

// Grace returns how long a process that notices the end of the lease at the given time may take to read
// its guardian's confirmations (A3). The protocol does not rule out an overlap after a pause of more than
// F + δ. A short F/2 would then mostly kill nodes that are about to recover, and their keep commands.
func (l Lease) Grace(noticed Instant) int64 {
	if noticed-l.Deadline > l.Fence+l.Fence/2 {
		return max(l.Fence/2, graceAfterPause)
	}
	return l.Fence / 2
}

// exitAt returns when the process exits if a fenced child remains.
func (l Lease) exitAt(noticed Instant) Instant {
	return max(l.Deadline+l.Fence, noticed+l.Grace(noticed))
}
