package leader

import (
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// offerRepeatInterval is the interval at which a message is offered until its result commits.
	// It is only a safeguard, because an offer is lost only with its stream, and a new stream
	// repeats it.
	offerRepeatInterval = int64(30 * time.Second)
	// recipientRecheck is the interval at which a supervisor is examined while it cannot create the
	// keys that messages ask for.
	recipientRecheck = int64(2 * time.Second)
)

func (m *Machine) hasMessage(k sup.Key) bool {
	next, _ := m.st.NextMessage(k)
	return next != nil
}

// examineMessages offers a recipient its next durable message, queues its activation, or sets its
// timers.
func (m *Machine) examineMessages(k sup.Key) {
	next, retry := m.st.NextMessage(k)
	if next == nil || m.awaitsRetry(k, retry) {
		return
	}
	s := &m.scheduler
	switch c := m.st.Child(k); {
	case c == nil && (!m.st.AwaitsCreation(k) || k.Child.IsGenerated()): // the child is examined again if it appears
	case c == nil && m.st.RoomForKeys(k.Supervisor) == 0:
		m.awaitSupervisor(k)
	case c == nil, c.Status(0) == sup.StatusPassive:
		s.alarms.overdue.set(k, m.wallTime())
	case c.Phase == fsm.Running:
		s.review.setEarlier(k, m.now+offerRepeatInterval)
		if v := m.members[c.Node]; v != nil && v.connected() {
			v.offers = append(v.offers, lease.Offer{
				Key: k, Inc: c.Inc, After: c.Exchanged, From: next.From, Data: next.Send.Data, Failures: next.Retry.Attempts,
			})
			m.markUnsent(v)
		}
	}
}

// awaitSupervisor sets a missing key aside until its supervisor can create it. All such keys share the
// supervisor's timer, whose key has no child ID.
func (m *Machine) awaitSupervisor(k sup.Key) {
	s := &m.scheduler
	if s.uncreated[k.Supervisor] == nil {
		s.uncreated[k.Supervisor] = new(timerHeap)
	}
	s.uncreated[k.Supervisor].set(k, m.now)
	s.review.setEarlier(sup.Key{Supervisor: k.Supervisor}, m.now+recipientRecheck)
}

// examineSupervisor schedules the examination of the missing recipients that wait for supervisor n,
// as many as n has room to create.
func (m *Machine) examineSupervisor(n sup.Name) {
	s := &m.scheduler
	keys, room, next := s.uncreated[n], m.st.RoomForKeys(n), m.now+recipientRecheck
	if room >= keys.len() {
		next = m.now + 1 // only the bound on one step holds back the rest
	}
	for range min(room, keys.len(), maxScheduleCommands) {
		k, _ := keys.first()
		m.scheduleChanged(k)
	}
	if keys.len() == 0 {
		delete(s.uncreated, n)
	} else {
		s.review.set(sup.Key{Supervisor: n}, next)
	}
}

// awaitsRetry reports whether r lies in the future, and if so sets the timers of k.
func (m *Machine) awaitsRetry(k sup.Key, r fsm.Retry) bool {
	if r.IsDue(m.clusterTime(), m.agreedTime()) {
		return false
	}
	m.scheduler.review.setEarlier(k, m.instantOf(r.Due))
	if r.Wall != 0 {
		m.scheduler.active = true // for agreedTime
		m.scheduler.due.setEarlier(k, r.Wall)
	}
	return true
}

// repeatOffers offers a member's due messages again after it has opened a new stream.
func (m *Machine) repeatOffers(v *member) {
	if !m.scheduler.active {
		return
	}
	for c := range m.st.On(v.name) {
		if m.hasMessage(c.Key) {
			m.scheduleChanged(c.Key)
		}
	}
}

// sendOffers sends the offers of this step in bounded frames.
func (m *Machine) sendOffers(v *member) {
	for rest := v.offers; len(rest) > 0 && v.connected(); {
		n := 0
		for size := 0; n < len(rest) && size < maxFrameBytes; n++ {
			size += len(rest[n].Data)
		}
		m.send(v.stream, lease.ToAgent{Offers: rest[:n]})
		rest = rest[n:]
	}
	v.offers = nil
}
