package leader

import (
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
)

// displaces reports whether an instance of a node must wait for the node's live session to end,
// because that session belongs to another boot or to a copy of the data directory (P5).
func (m *Machine) displaces(v *member, instance uint64) bool {
	n := m.st.Node(v.name)
	return n != nil && m.st.Displaces(n, v.instance, instance)
}

// answerInUse answers a Register that would displace another instance. After a reboot, the previous
// session just times out. If it is still renewed a whole TTL after the new instance connected, both
// instances are running and one is a copy, so the Register is refused. The exception is a Register
// on the session's own stream: without a boot ID, earlier releases changed their instance in a
// restart in place.
func (m *Machine) answerInUse(s *stream, v *member, r *fsm.Register) {
	m.cold.rebooted = m.cold.rebooted || v.session.Seq <= m.cold.newestSession
	a := &lease.Registered{Nonce: r.Nonce, Current: v.session, InUse: true, CannotResume: r.Resumes}
	if v.stream != s && v.renewedAt > s.openedAt+m.st.Lease().TTL {
		a.Refused = fmt.Sprintf("node %s is already running at %s", v.name, m.st.Node(v.name).Addr)
	}
	m.send(s, lease.ToAgent{Registered: a})
}
