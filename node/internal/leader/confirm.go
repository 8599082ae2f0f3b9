package leader

import "slices"

const (
	// idleTick is the longest time between two entries, in ns. Each one writes at least four pages on
	// every server. A leader that writes nothing for 30 s is replaced (L6).
	idleTick = 20e9
	// idleDivisor relates the time between Ticks to the time since the last activity. A leader
	// change loses the cluster time since the last entry, which is thus a small part of any timer.
	idleDivisor = 4
)

// confirmations holds the Machine's renewals and reads while they wait for rounds (L8).
type confirmations struct {
	lastID        uint64         // ID of the latest Confirm
	open          []confirmation // requested but not yet confirmed, oldest first; at most MaxInFlight
	waiting       []ReadAsked    // reads that wait for the next round to begin
	awaitingApply []ReadAsked    // confirmed reads whose commit index is not yet applied

	lastEntry    Instant // when the latest entry was proposed
	lastActivity Instant // when the latest entry for which isActivity holds was proposed
}

// confirmation holds the renewals and reads that arrived before one Confirm.
type confirmation struct {
	id       uint64
	renewals []renewal
	reads    []ReadAsked
}

// queueRead queues a linearizable read (R1).
func (m *Machine) queueRead(ev ReadAsked) {
	switch {
	case m.mutant(ReadWithoutIndex):
		m.emit(ReadReady{ID: ev.ID, Index: m.st.Index()})
	case ev.Committed != 0:
		m.confirms.waiting = append(m.confirms.waiting, ev)
	default:
		m.reads = append(m.reads, ev.ID)
	}
}

// beginRound asks for a round if reads wait or renewals are due.
func (m *Machine) beginRound() {
	c := &m.confirms
	if len(c.open) >= MaxInFlight || !m.needsRound() {
		return
	}
	c.lastID++
	c.open = append(c.open, confirmation{id: c.lastID, renewals: m.grants.attachRenewals(), reads: c.waiting})
	c.waiting = nil
	m.emit(Confirm{Round: c.lastID})
}

// needsRound reports whether a read waits for a round, or the queued renewals may wait no longer.
func (m *Machine) needsRound() bool {
	return len(m.confirms.waiting) > 0 || m.now >= m.grants.confirmAt
}

// roundConfirmed answers the renewals that waited for a round or an earlier one, and passes their
// reads to answerReads.
func (m *Machine) roundConfirmed(ev Confirmed) {
	c := &m.confirms
	for len(c.open) > 0 && c.open[0].id <= ev.Round {
		m.answerRenewals(c.open[0].renewals)
		c.awaitingApply = append(c.awaitingApply, c.open[0].reads...)
		c.open = slices.Delete(c.open, 0, 1)
	}
}

// answerReads answers confirmed reads. A follower may have applied, and shown to a client, any entry
// that was committed when the read arrived.
func (m *Machine) answerReads() {
	m.confirms.awaitingApply = slices.DeleteFunc(m.confirms.awaitingApply, func(r ReadAsked) bool {
		applied := r.Committed <= m.st.Index() || m.mutant(ReadBeforeApply)
		if applied {
			m.emit(ReadReady{ID: r.ID, Index: m.st.Index()})
		}
		return applied
	})
}

// tickAt returns when to propose a Tick if there is nothing else to propose. Ticks advance
// cluster time (L9).
func (m *Machine) tickAt() Instant {
	if len(m.proposals.open) > 0 || m.mutant(NoTicks) {
		return never
	}
	c, renewInterval := &m.confirms, m.st.Lease().H
	if m.unresponsive.awaited && m.unresponsive.answered {
		return c.lastEntry
	}
	if m.st.NeedsTicks() {
		return c.lastEntry + renewInterval
	}
	return c.lastEntry + max(renewInterval, min((c.lastEntry-c.lastActivity)/idleDivisor, idleTick))
}
