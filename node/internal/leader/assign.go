package leader

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// maxFrameBytes bounds the orders of one frame, by estimate; a single order may exceed it alone.
const maxFrameBytes = 1 << 20

// order is a spawn or stop for an agent. It is resent until the state shows that it was executed.
type order struct {
	key       sup.Key
	inc       sup.Incarnation
	stop      bool    // false for a spawn
	immediate bool    // kill the child without a grace period
	sentAt    Instant // when the order was last sent; 0 = never

	admitted bool // the node's startPacer has released the order, and will not hold it again
}

// orders holds the outstanding orders of all agents, at most one per slot.
type orders struct {
	// byKey has the current order of each slot. A member's queues may still contain orders that
	// were removed or replaced here; isCurrentOrder filters them out.
	byKey map[sup.Key]*order
	// unsent lists the members that have something to send at the end of the step. A member is
	// listed once, and exactly while its listedUnsent is set.
	unsent   []*member
	repeatAt Instant // when repeatOrders must next run, or never
}

func newOrders() orders { return orders{byKey: map[sup.Key]*order{}, repeatAt: never} }

// updateOrder updates the order for a slot: a spawn if it is Placed, and a stop if it is Stopping.
func (m *Machine) updateOrder(k sup.Key) {
	c, old := m.st.Child(k), m.orders.byKey[k]
	if c == nil || (c.Phase != fsm.Placed && c.Phase != fsm.Stopping) {
		delete(m.orders.byKey, k)
		return
	}
	stop := c.Phase == fsm.Stopping
	if stop && m.queues.reported[reportID{k, c.Inc, fsm.ReportMoved, 0}] != nil {
		return // the agent stopped it before the commit and has reported the exit
	}
	unchanged := old != nil && old.inc == c.Inc && old.stop == stop && old.immediate == c.Now
	if unchanged {
		return
	}
	delete(m.orders.byKey, k)
	if v := m.members[c.Node]; v != nil && v.connected() && v.session == c.Session {
		m.queueOrder(v, c, stop)
	}
	// Otherwise the agent is told when it connects: its Hello is compared with the state.
}

func (m *Machine) queueOrder(v *member, c *fsm.Child, stop bool) {
	o := &order{key: c.Key, inc: c.Inc, stop: stop, immediate: c.Now}
	m.orders.byKey[c.Key] = o
	v.unsentOrders = append(v.unsentOrders, o)
	m.markUnsent(v)
}

// markUnsent schedules a member's new orders to be sent at the end of the step.
func (m *Machine) markUnsent(v *member) {
	if !v.listedUnsent {
		v.listedUnsent = true
		m.orders.unsent = append(m.orders.unsent, v)
	}
}

// reconcileAgent compares the incarnations that an agent holds with the state. It spawns Placed
// children and missing Running ones, and stops those that are Stopping or not assigned to the
// agent.
func (m *Machine) reconcileAgent(v *member, holding []lease.Held) {
	m.dropOrders(v)
	held := make(map[sup.Key]sup.Incarnation, len(holding))
	for _, h := range holding {
		if _, orphan := m.st.Orphan(h.Key, h.Inc); orphan {
			continue // left to stopOrphans
		}
		held[h.Key] = h.Inc
		c := m.st.Child(h.Key)
		stray := c == nil || c.Phase == fsm.Unplaced || c.Inc != h.Inc || !v.hosts(c)
		if stray {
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
		m.markUnsent(v)
	}
}

// orderPendingSlots queues the orders for a member's Placed and Stopping slots. Unlike those for Running
// slots, they do not depend on what its agent holds.
func (m *Machine) orderPendingSlots(v *member) {
	for c := range m.st.On(v.name) {
		if c.Session == v.session && c.Phase != fsm.Running {
			m.queueOrder(v, c, c.Phase == fsm.Stopping)
		}
	}
}

// orderAllSlots queues an order for every slot of a member, as if its agent held nothing.
func (m *Machine) orderAllSlots(v *member) { m.reconcileAgent(v, nil) }

// dropOrders drops a member's orders after its session or stream has changed.
func (m *Machine) dropOrders(v *member) {
	for _, o := range v.unsentOrders {
		m.dropOrder(o)
	}
	for _, o := range v.sentOrders {
		m.dropOrder(o)
	}
	for _, o := range v.pacer.held {
		m.dropOrder(o)
	}
	v.unsentOrders, v.sentOrders, v.strayStops, v.pacer.held = nil, nil, nil, nil
}

func (m *Machine) dropOrder(o *order) {
	if m.orders.byKey[o.key] == o {
		delete(m.orders.byKey, o.key)
	}
}

// requeueSentOrders sends a member's orders again after its first grant, before which its agent
// could start nothing.
func (m *Machine) requeueSentOrders(v *member) {
	v.unsentOrders = append(v.sentOrders, v.unsentOrders...)
	v.sentOrders = nil
	m.markUnsent(v)
}

// completeSpawn drops the spawn order of a child that the state already listed as Running. The
// report changes no slot, so updateOrder would not be called for it.
func (m *Machine) completeSpawn(r *fsm.Report) {
	o := m.orders.byKey[r.Key]
	if o == nil || o.stop || o.inc != r.Inc || r.Kind != fsm.ReportRunning {
		return
	}
	if c := m.st.Child(r.Key); c != nil && c.Inc == r.Inc && c.Phase == fsm.Running {
		m.dropOrder(o)
	}
}

// dropStrayStop drops the stop order of an unassigned incarnation that has exited.
func (m *Machine) dropStrayStop(s *stream, r *fsm.Report) {
	if v := m.members[s.node]; v != nil && len(v.strayStops) > 0 {
		v.strayStops = slices.DeleteFunc(v.strayStops, func(o *order) bool { return o.key == r.Key && o.inc == r.Inc })
	}
}

// sendOrders sends the orders and the offers of durable messages that this step has queued.
func (m *Machine) sendOrders() {
	for _, v := range m.orders.unsent {
		v.listedUnsent = false
		if len(v.unsentOrders) > 0 || len(v.strayStops) > 0 {
			m.sendOrdersTo(v)
		}
		m.sendOffers(v)
	}
	m.orders.unsent = m.orders.unsent[:0]
}

// repeatOrders resends the orders that have had no effect for a renewal interval, or longer in a
// large cluster. Each agent gets at most one frame, with its oldest orders.
func (m *Machine) repeatOrders() {
	if m.now < m.orders.repeatAt {
		return
	}
	m.orders.repeatAt = never
	for n := range m.st.Nodes() {
		v := m.syncMember(n)
		repeated, interval := 0, m.st.Lease().H+8*m.stagger(n)
		for m.now >= v.repeatPausedUntil && repeated < lease.MaxBatch && m.oldestOrderIsDue(v, interval) {
			if o := v.sentOrders[0]; m.isCurrentOrder(v, o) {
				v.unsentOrders = append(v.unsentOrders, o)
				repeated++
			}
			v.sentOrders[0] = nil
			v.sentOrders = v.sentOrders[1:]
		}
		if repeated == lease.MaxBatch {
			v.repeatPausedUntil = m.now + interval
		}
		if len(v.unsentOrders) > 0 || len(v.strayStops) > 0 {
			m.markUnsent(v)
		}
		if len(v.sentOrders) > 0 {
			next := max(v.sentOrders[0].sentAt+interval, v.repeatPausedUntil, m.now+interval/8)
			m.orders.repeatAt = min(m.orders.repeatAt, next)
		}
	}
}

// oldestOrderIsDue reports whether a member's oldest sent order must leave its queue, because it is
// obsolete or has had no effect for interval.
func (m *Machine) oldestOrderIsDue(v *member, interval int64) bool {
	if len(v.sentOrders) == 0 {
		return false
	}
	oldest := v.sentOrders[0]
	return !m.isCurrentOrder(v, oldest) || oldest.sentAt+interval <= m.now
}

// isCurrentOrder reports whether an order still matches the state.
func (m *Machine) isCurrentOrder(v *member, o *order) bool {
	if m.orders.byKey[o.key] != o {
		return false
	}
	c := m.st.Child(o.key)
	assigned := c != nil && c.Inc == o.inc && v.hosts(c) && c.Phase != fsm.Unplaced
	return assigned && o.stop == (c.Phase == fsm.Stopping)
}

// sendOrdersTo sends a member its unsent orders in bounded frames. Spawns wait for the session's
// first grant, because an agent may start nothing without a lease (A4).
func (m *Machine) sendOrdersTo(v *member) {
	if !v.connected() || v.down {
		return
	}
	var f lease.ToAgent
	var withheld []*order
	size := 0
	flush := func() {
		if len(f.Spawns)+len(f.Stops) > 0 {
			m.send(v.stream, f)
		}
		f, size = lease.ToAgent{}, 0
	}
	for _, o := range v.strayStops {
		if o.sentAt != 0 && m.now < o.sentAt+m.st.Lease().H {
			continue
		}
		timeout := int64(0)
		if c := m.st.Child(o.key); c != nil {
			timeout = int64(c.StopTimeout())
		}
		o.sentAt = m.now
		f.Stops = append(f.Stops, lease.Stop{Session: v.session, Key: o.key, Inc: o.inc, Timeout: timeout})
		if len(f.Stops) >= lease.MaxBatch {
			flush()
		}
	}
	for i, o := range v.unsentOrders {
		if !m.isCurrentOrder(v, o) {
			m.dropOrder(o)
			continue
		}
		if v.awaitsFirstGrant && !o.stop {
			withheld = append(withheld, o)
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
				MaxInitTimeout: int64(limits.Longest),
				Keep:           c.SurvivesDisconnect(),
				MayEnd:         c.Spec.Restart == sup.Transient || c.Spec.Restart == sup.Temporary || c.Schedule != nil,
				Attempt:        attemptOf(c),
				Secrets:        secrets, ExpandSecrets: len(secrets) > 0 && feature.ExpandedSecrets.In(m.st.Version()),
				Trial: m.st.IsRevertible(c),
			})
			spawn := &f.Spawns[len(f.Spawns)-1]
			spawn.ListenPorts = m.st.AwaitedPorts(c)
			spawn.ReadyFrom, spawn.ErrorTimeout = limits.ReadyFrom, int64(limits.Errors)
			if len(spawn.ListenPorts)+len(spawn.ReadyFrom) > 0 {
				spawn.ListenTimeout = int64(limits.Listen)
			}
			size += sizeOf(spawn)
		}
		o.sentAt = m.now
		v.sentOrders = append(v.sentOrders, o)
		if len(f.Spawns)+len(f.Stops) >= lease.MaxBatch || size >= maxFrameBytes {
			flush()
		}
	}
	flush()
	v.unsentOrders = withheld
	if len(v.sentOrders) > 0 || len(v.strayStops) > 0 {
		m.orders.repeatAt = min(m.orders.repeatAt, m.now+m.st.Lease().H)
	}
}

// spawnArgs returns the arguments of a spawn. It leaves ${PORT} unexpanded if the node assigns the port.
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
