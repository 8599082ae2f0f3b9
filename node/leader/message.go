package leader

import (
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// offerAgain is the interval at which a message is offered until its result commits. It is only a
	// safeguard, because an offer is lost only with its stream, and a new stream repeats it.
	offerAgain = int64(30 * time.Second)
	// recipientRecheck is the interval at which a missing recipient is examined. Its supervisor may have
	// become able to create it.
	recipientRecheck = int64(2 * time.Second)
)

func (m *Machine) hasMessage(k sup.Key) bool {
	next, _ := m.st.NextMessage(k)
	return next != nil
}

// examineMessages offers a recipient its next durable message, queues its activation, or sets its timers.
func (m *Machine) examineMessages(k sup.Key) {
	next, retry := m.st.NextMessage(k)
	if next == nil || m.awaitsRetry(k, retry) {
		return
	}
	s := &m.scheduler
	switch c := m.st.Child(k); {
	case m.st.CreatesRecipient(k), c != nil && c.Status(0) == sup.StatusPassive:
		s.alarms.overdue.set(k, m.wallTime())
	case c == nil:
		s.review.setEarlier(k, m.now+recipientRecheck)
	case c.Phase == fsm.Running:
		s.review.setEarlier(k, m.now+offerAgain)
		if v := m.members[c.Node]; v != nil && v.connected() {
			v.offers = append(v.offers, lease.Offer{Key: k, Inc: c.Inc, After: c.Exchanged, From: next.From, Data: next.Send.Data})
			m.unsent(v)
		}
	}
}

// awaitsRetry reports whether r lies in the future, and if so sets the timers of k.
func (m *Machine) awaitsRetry(k sup.Key, r fsm.Retry) bool {
	if r.IsDue(m.clusterTime(), m.agreedTime()) {
		return false
	}
	m.scheduler.review.setEarlier(k, m.instantOf(r.Due))
	if r.Wall != 0 {
		m.scheduler.used = true // for agreedTime
		m.scheduler.due.setEarlier(k, r.Wall)
	}
	return true
}

// repeatOffers is called when a member has opened a stream.
func (m *Machine) repeatOffers(v *member) {
	if !m.scheduler.used {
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
