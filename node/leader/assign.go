package leader

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// maxFrameBytes bounds the orders of one frame, by estimate; a single order may exceed it alone.
const maxFrameBytes = 1 << 20

// order is a spawn or stop for an agent. It is resent until the state shows that it was executed.
type order struct {
	key  sup.Key
	inc  sup.Incarnation
	stop bool
	now  bool    // kill the child without a grace period
	at   Instant // when it was sent last

	admitted bool // the node's startPacer has let it pass
}

// orders holds the outstanding orders of all agents, at most one per slot.
type orders struct {
	of       map[sup.Key]*order
	unsent   []*member // members with orders never sent, each once (member.unsent)
	repeatAt Instant
}

func newOrders() orders { return orders{of: map[sup.Key]*order{}, repeatAt: never} }

// order updates the order for a slot: a spawn if it is Placed, and a stop if it is Stopping.
func (m *Machine) order(k sup.Key) {
	c, old := m.st.Child(k), m.orders.of[k]
	if c == nil || (c.Phase != fsm.Placed && c.Phase != fsm.Stopping) {
		delete(m.orders.of, k)
		return
	}
	stop := c.Phase == fsm.Stopping
	if stop && m.queues.reported[reportID{k, c.Inc, fsm.ReportMoved, 0}] != nil {
		return // the agent stopped it before the commit and has reported the exit
	}
	if old != nil && old.inc == c.Inc && old.stop == stop && old.now == c.Now {
		return
	}
	delete(m.orders.of, k)
	if v := m.members[c.Node]; v != nil && v.connected() && v.session == c.Session {
		m.queueOrder(v, c, stop)
	}
	// Otherwise the agent is told when it connects: its Hello is compared with the state.
}

func (m *Machine) queueOrder(v *member, c *fsm.Child, stop bool) {
	o := &order{key: c.Key, inc: c.Inc, stop: stop, now: c.Now}
	m.orders.of[c.Key] = o
	v.unsentOrders = append(v.unsentOrders, o)
	m.unsent(v)
}

// unsent schedules a member's new orders to be sent at the end of the step.
func (m *Machine) unsent(v *member) {
	if !v.listedUnsent {
		v.listedUnsent = true
		m.orders.unsent = append(m.orders.unsent, v)
	}
}

// compare reconciles an agent with the state. It spawns Placed children and missing Running ones,
// and stops those that are Stopping or not assigned to the agent.
func (m *Machine) compare(v *member, holding []lease.Held) {
	m.forgetOrders(v)
	held := make(map[sup.Key]sup.Incarnation, len(holding))
	for _, h := range holding {
		if _, orphan := m.st.Orphan(h.Key, h.Inc); orphan {
			continue // left to stopOrphans
		}
		held[h.Key] = h.Inc
		c := m.st.Child(h.Key)
		if c == nil || c.Phase == fsm.Unplaced || c.Inc != h.Inc || c.Node != v.name || c.Session != v.session {
			v.strayStops = append(v.strayStops, &order{key: h.Key, inc: h.Inc, stop: true})
		}
	}
	for c := range m.st.On(v.name) {
		if m.mutant(SpawnsNotResent) && c.Phase == fsm.Placed {
			continue
		}
		if c.Session == v.session && (c.Phase != fsm.Running || held[c.Key] != c.Inc) {
			m.queueOrder(v, c, c.Phase == fsm.Stopping)
		}
	}
	if len(v.strayStops) > 0 {
		m.unsent(v)
	}
}

// orderPending queues the orders for a member's Placed and Stopping slots. Unlike those for Running
// slots, they do not depend on what its agent holds.
func (m *Machine) orderPending(v *member) {
	for c := range m.st.On(v.name) {
		if c.Session == v.session && c.Phase != fsm.Running {
			m.queueOrder(v, c, c.Phase == fsm.Stopping)
		}
	}
}

// adopt sends a newly registered agent the orders for its slots.
func (m *Machine) adopt(v *member) { m.compare(v, nil) }

// forgetOrders drops a member's orders after its session or stream has changed.
func (m *Machine) forgetOrders(v *member) {
	for _, o := range v.unsentOrders {
		m.forget(o)
	}
	for _, o := range v.sentOrders {
		m.forget(o)
	}
	for _, o := range v.pacer.held {
		m.forget(o)
	}
	v.unsentOrders, v.sentOrders, v.strayStops, v.pacer.held = nil, nil, nil, nil
}

func (m *Machine) forget(o *order) {
	if m.orders.of[o.key] == o {
		delete(m.orders.of, o.key)
	}
}

// resend sends a member's orders again after its first grant, before which it could start nothing.
func (m *Machine) resend(v *member) {
	v.unsentOrders = append(v.sentOrders, v.unsentOrders...)
	v.sentOrders = nil
	m.unsent(v)
}

// confirm completes the spawn order for a child that the state already listed as Running.
func (m *Machine) confirm(r *fsm.Report) {
	o := m.orders.of[r.Key]
	if o == nil || o.stop || o.inc != r.Inc || r.Kind != fsm.ReportRunning {
		return
	}
	if c := m.st.Child(r.Key); c != nil && c.Inc == r.Inc && c.Phase == fsm.Running {
		m.forget(o)
	}
}

// strayEnded drops the stop order of an unassigned incarnation that has exited.
func (m *Machine) strayEnded(s *stream, r *fsm.Report) {
	if v := m.members[s.node]; v != nil && len(v.strayStops) > 0 {
		v.strayStops = slices.DeleteFunc(v.strayStops, func(o *order) bool { return o.key == r.Key && o.inc == r.Inc })
	}
}

// sendOrders sends the unsent orders.
func (m *Machine) sendOrders() {
	for _, v := range m.orders.unsent {
		v.listedUnsent = false
		if len(v.unsentOrders) > 0 || len(v.strayStops) > 0 {
			m.sendTo(v)
		}
		m.sendOffers(v)
	}
	m.orders.unsent = m.orders.unsent[:0]
}

// repeatOrders resends orders that have been unconfirmed for H, oldest first and one frame per
// agent.
func (m *Machine) repeatOrders() {
	if m.now < m.orders.repeatAt {
		return
	}
	m.orders.repeatAt = never
	for n := range m.st.Nodes() {
		v := m.syncMember(n)
		again, h := 0, m.st.Lease().H+8*m.stagger(n)
		for m.now >= v.repeatPausedUntil && again < lease.MaxBatch && len(v.sentOrders) > 0 && (!m.valid(v, v.sentOrders[0]) || v.sentOrders[0].at+h <= m.now) {
			if o := v.sentOrders[0]; m.valid(v, o) {
				v.unsentOrders = append(v.unsentOrders, o)
				again++
			}
			v.sentOrders[0] = nil
			v.sentOrders = v.sentOrders[1:]
		}
		if again == lease.MaxBatch {
			v.repeatPausedUntil = m.now + h
		}
		if len(v.unsentOrders) > 0 || len(v.strayStops) > 0 {
			m.unsent(v)
		}
		if len(v.sentOrders) > 0 {
			m.orders.repeatAt = min(m.orders.repeatAt, max(v.sentOrders[0].at+h, v.repeatPausedUntil, m.now+h/8))
		}
	}
}

// valid reports whether an order still matches the state.
func (m *Machine) valid(v *member, o *order) bool {
	if m.orders.of[o.key] != o {
		return false
	}
	c := m.st.Child(o.key)
	return c != nil && c.Inc == o.inc && c.Node == v.name && c.Session == v.session && c.Phase != fsm.Unplaced && o.stop == (c.Phase == fsm.Stopping)
}

// sendTo sends a member its unsent orders in bounded frames. Spawns wait for the session's first grant: its agent refuses
// them before (A4).
func (m *Machine) sendTo(v *member) {
	if !v.connected() || v.down {
		return
	}
	var f lease.ToAgent
	var kept []*order
	size := 0
	flush := func() {
		if len(f.Spawns)+len(f.Stops) > 0 {
			m.send(v.stream, f)
		}
		f, size = lease.ToAgent{}, 0
	}
	for _, o := range v.strayStops {
		if o.at != 0 && m.now < o.at+m.st.Lease().H {
			continue
		}
		timeout := int64(0)
		if c := m.st.Child(o.key); c != nil {
			timeout = int64(c.StopTimeout())
		}
		o.at = m.now
		f.Stops = append(f.Stops, lease.Stop{Session: v.session, Key: o.key, Inc: o.inc, Timeout: timeout})
		if len(f.Stops) >= lease.MaxBatch {
			flush()
		}
	}
	for i, o := range v.unsentOrders {
		if !m.valid(v, o) {
			m.forget(o)
			continue
		}
		if v.awaitsFirstGrant && !o.stop {
			kept = append(kept, o)
			continue
		}
		c := m.st.Child(o.key)
		if !o.stop && m.holdStart(v, o, c) {
			continue
		}
		if o.stop {
			f.Stops = append(f.Stops, lease.Stop{Session: v.session, Key: o.key, Inc: o.inc, Timeout: int64(c.StopTimeout())})
		} else if secrets, ok := m.secretsOf(c); ok { // otherwise it is repeated like a lost order
			if f.Spawns == nil {
				f.Spawns = make([]lease.Spawn, 0, min(len(v.unsentOrders)-i, lease.MaxBatch))
			}
			var state, alarms []byte
			if c.Kept != nil {
				state, alarms = c.Kept.State, c.Kept.Alarms.Bytes()
			}
			limits := m.st.StartLimits(c)
			f.Spawns = append(f.Spawns, lease.Spawn{
				State: state, Alarms: alarms,
				Session: v.session, Key: o.key, Inc: o.inc, Behavior: c.Spec.Behavior, Args: spawnArgs(c.Spec),
				AssignPort: c.Spec.AssignsPort(), ProxyPorts: proxyPorts(c.Spec), Route: m.routeOf(c, limits),
				InitTimeout: int64(limits.Ready), ReportInterval: int64(limits.Report), ShutdownTimeout: int64(c.ShutdownTimeout()),
				Keep:    c.SurvivesDisconnect(),
				MayEnd:  c.Spec.Restart == sup.Transient || c.Spec.Restart == sup.Temporary || c.Schedule != nil,
				Attempt: attemptOf(c),
				Secrets: secrets, ExpandSecrets: len(secrets) > 0 && feature.ExpandedSecrets.In(m.st.Version()),
				Trial: c.Swap != nil && !m.st.Supervisor(c.Key.Supervisor).Spec.Strategy.InOrder(), // a group is down meanwhile
			})
			size += sizeOf(&f.Spawns[len(f.Spawns)-1])
		}
		o.at = m.now
		v.sentOrders = append(v.sentOrders, o)
		if len(f.Spawns)+len(f.Stops) >= lease.MaxBatch || size >= maxFrameBytes {
			flush()
		}
	}
	flush()
	v.unsentOrders = kept
	if len(v.sentOrders) > 0 || len(v.strayStops) > 0 {
		m.orders.repeatAt = min(m.orders.repeatAt, m.now+m.st.Lease().H)
	}
}

// spawnArgs leaves ${PORT} to the node if that assigns the port.
func spawnArgs(c *sup.ChildSpec) []json.RawMessage {
	if c.AssignsPort() {
		return c.Args
	}
	return c.SpawnArgs()
}

func (m *Machine) routeOf(c *fsm.Child, limits fsm.StartLimits) *lease.Route {
	r := c.Spec.Route
	if r == nil || !feature.RouteProbes.In(m.st.Version()) {
		return nil
	}
	host := r.Hosts[max(slices.IndexFunc(r.Hosts, func(host string) bool { return host[0] != '*' }), 0)]
	return &lease.Route{Host: strings.Replace(host, "*", "www", 1), Port: r.Port, TLS: r.TLS != sup.TLSOff,
		Proven: limits.Proven, ListenTimeout: int64(limits.Listen)}
}

func proxyPorts(c *sup.ChildSpec) (ports []int) {
	for _, p := range c.Publish {
		if p.ProxyProtocol {
			ports = append(ports, p.Port)
		}
	}
	return ports
}
