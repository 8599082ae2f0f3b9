package leader

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
)

// maxAbandons bounds the Abandon commands in flight, so that no entry takes long to apply (F1).
const maxAbandons = MaxCommands / 2

// disconnects schedules the work for replace_after. The state is scanned once per renewal interval
// while it has orphans or disconnected slots that can expire.
type disconnects struct {
	scanAt     Instant
	abandoning int // Abandon commands that are queued or proposed
}

// nodeChanged schedules a scan unless one is already scheduled.
func (d *disconnects) nodeChanged(now Instant) {
	if d.scanAt == never {
		d.scanAt = now
	}
}

// abandoned takes the result of an Abandon and continues with the next batch.
func (d *disconnects) abandoned(res fsm.Result, now Instant) {
	if d.abandoning--; d.abandoning == 0 && res.Status == fsm.OK {
		d.scanAt = now
	}
}

// scanDisconnects abandons the disconnected slots whose replace_after has passed, and stops the
// orphans on nodes that have returned.
func (m *Machine) scanDisconnects() {
	d := &m.disconnects
	if m.now < d.scanAt {
		return
	}
	d.scanAt = never
	canAbandon := d.abandoning == 0 && !m.st.Held()
	plan := &entryPlan{m: m, classes: map[class]*choice{}}
	again := m.now + m.st.Lease().H
	for n := range m.st.Nodes() {
		if n.Live() {
			if orphans := m.st.Orphans(n.Name); len(orphans) > 0 {
				d.scanAt = again
				m.stopOrphans(m.syncMember(n), orphans)
			}
			continue
		}
		for c := range m.st.On(n.Name) {
			at, expires := c.ReplaceAt()
			if !expires {
				continue
			}
			d.scanAt = again
			if canAbandon && d.abandoning < maxAbandons && m.clusterTime() >= at && m.isReplaceable(plan, c) {
				d.abandoning++
				m.queues.own = append(m.queues.own, newItem(fsm.Command{Abandon: &fsm.Abandon{Key: c.Key, Inc: c.Inc}}, 0))
			}
		}
	}
}

// isReplaceable reports whether abandoning a child would not discard its only possible copy (K8).
func (m *Machine) isReplaceable(plan *entryPlan, c *fsm.Child) bool {
	return c.Phase == fsm.Stopping || len(plan.choiceFor(m.targetOf(c)).eligible) > 0
}

// stopOrphans stops the orphans of a reconnected node, except those whose replacement is still
// starting. It does not wait for an unplaced replacement, which the orphan itself may block (K10).
func (m *Machine) stopOrphans(v *member, orphans []fsm.Orphan) {
	if !v.connected() {
		return
	}
	var stops []lease.Stop
	for _, o := range orphans {
		c := m.st.Child(o.Key)
		if c != nil && (c.Phase == fsm.Placed || c.Phase != fsm.Running && m.mutant(OrphanWaitsForRunning)) {
			continue
		}
		stops = append(stops, lease.Stop{Session: v.session, Key: o.Key, Inc: o.Inc, Timeout: int64(o.ShutdownTimeout)})
	}
	for batch := range slices.Chunk(stops, lease.MaxBatch) {
		m.send(v.stream, lease.ToAgent{Stops: batch})
	}
}
