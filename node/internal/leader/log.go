package leader

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// proposal is an entry that is proposed and not yet applied.
type proposal struct {
	id       uint64
	items    []*item // the entry's commands, in the order of their results
	placed   []fsm.Placement
	replicas map[sup.Key][]fsm.Placement // the placements with selector spread, by replica set
	unplaced []sup.Key                   // the slots that the entry records as unplaceable
	reads    []uint64                    // IDs of the reads that the entry confirms
	isPart   bool                        // the entry is a part of larger work; see parts
}

// inflight holds the proposals that are not yet applied, oldest first.
type inflight struct {
	lastID uint64      // ID of the latest proposal
	open   []*proposal // at most MaxInFlight
}

// propose proposes entries while there is work and fewer than MaxInFlight are pending. Further
// commands are batched.
func (m *Machine) propose() {
	for len(m.proposals.open) < MaxInFlight {
		p, e := m.buildEntry()
		if p == nil {
			return
		}
		m.proposals.lastID++
		p.id = m.proposals.lastID
		m.proposals.open = append(m.proposals.open, p)
		m.emit(Propose{Proposal: p.id, Entry: e, Version: m.st.Version()})
		if p.isPart {
			m.partProposed()
		}
	}
}

// buildEntry builds the next entry from queued commands, their predicted placements and the placements
// of pending slots. Reads that need an entry are attached (R1). If only they or the clock
// are due, the entry is a Tick.
func (m *Machine) buildEntry() (*proposal, fsm.Entry) {
	var items []*item
	var size int
	part := m.nextPart()
	if part != nil {
		items, size = []*item{part}, part.size
	} else {
		items, size = m.queues.take()
	}
	e := fsm.Entry{Clock: m.clusterTime(), Agreed: m.agreedTime()}
	if !m.mutant(TermOmitted) {
		e.Term = m.cfg.Term // so that the entry has no effect if Raft appends it in a later term (L4)
	}
	if len(items) > 0 && feature.EntryBudget.In(m.st.Version()) {
		e.Most = m.entryBudget()
	}
	e.Commands = slices.Grow(e.Commands, len(items))
	for _, it := range items {
		m.planRebalance(it)
		e.Commands = append(e.Commands, it.cmd)
	}
	p := &proposal{items: items, isPart: part != nil}
	m.planPlacements(p, &e, size)
	if len(e.Commands)+len(e.Placements)+len(e.Unplaced) == 0 {
		if len(m.reads) == 0 && m.now < m.tickAt() {
			return nil, e
		}
		e.Commands = []fsm.Command{{Tick: &fsm.Tick{}}}
	}
	if isActivity(&e) {
		m.confirms.lastActivity = m.now
	}
	m.confirms.lastEntry = m.now
	e.Unresponsive, m.unresponsive.answered = m.unresponsiveNodes(), false
	p.reads, m.reads = m.reads, nil
	return p, e
}

// entryApplied handles the effects of an applied proposal.
func (m *Machine) entryApplied(ev Committed) {
	p := m.removeProposal(ev.Proposal)
	if p == nil {
		return
	}
	if p.isPart {
		m.parts.applied(ev.Applied.Index)
	}
	m.unresponsive.awaited = ev.Applied.AwaitsHeartbeat
	var done acks
	for i, it := range p.items {
		var res fsm.Result
		if i < len(ev.Applied.Results) {
			res = ev.Applied.Results[i]
		}
		m.commandApplied(it, res, &done)
	}
	m.sendAcks(&done)
	for _, name := range ev.Applied.Nodes {
		if n := m.st.Node(name); n != nil {
			m.syncMember(n)
			m.placer.rescan = true
		}
		m.moves.scanAt = m.now
		m.disconnects.nodeChanged(m.now)
	}
	for _, id := range p.reads {
		m.emit(ReadReady{ID: id, Index: ev.Applied.Index})
	}
	m.placementsApplied(p)
	for _, k := range ev.Applied.Changed {
		m.updateOrder(k)
		m.queuePlacement(k)
		m.updateMove(k)
		m.scheduleChanged(k)
	}
	for _, k := range ev.Applied.Recipients {
		m.scheduleChanged(k)
	}
	if len(ev.Applied.Changed) > 0 {
		m.rescanBlockedMoves()
	}
}

// planRebalance fills in a Rebalance's moves from the current state. The client gives only a limit.
func (m *Machine) planRebalance(it *item) {
	c := it.cmd.Rebalance
	if c == nil {
		return
	}
	limit := fsm.MaxMoves
	if c.Max > 0 {
		limit = min(limit, c.Max)
	}
	it.cmd.Rebalance = &fsm.Rebalance{Max: c.Max, Moves: m.st.PlanRebalance(limit)}
}

func (m *Machine) removeProposal(id uint64) *proposal {
	for i, p := range m.proposals.open {
		if p.id == id {
			m.proposals.open = append(m.proposals.open[:i:i], m.proposals.open[i+1:]...)
			return p
		}
	}
	return nil
}

// commandApplied passes a command's result to the client, agent or component that queued it.
func (m *Machine) commandApplied(it *item, res fsm.Result, done *acks) {
	switch c := &it.cmd; {
	case it.fromClient:
		m.emit(Answer{ID: it.requestID, Result: res})
		if c.Rebalance != nil {
			m.rescanMoves()
		} else if c.Checkpoint != nil && c.Checkpoint.Alarms != nil {
			m.alarmsSaved(c.Checkpoint)
		}
	case c.Move != nil:
		if res.Status == fsm.OK && !c.Move.Unfit {
			m.moves.markCommitted(c.Move.Key, m.now)
		} else {
			m.endMove(c.Move.Key)
			m.rescanMoves()
		}
	case c.Report != nil:
		delete(m.queues.reported, idOf(c.Report))
		if c.Report.Kind == fsm.ReportMoved {
			m.moves.markCommitted(c.Report.Key, m.now)
		}
		m.completeSpawn(c.Report)
		done.add(it.stream, c.Report)
	case c.Register != nil:
		m.registerApplied(it, res)
	case c.Leave != nil:
		if v := m.members[c.Leave.Node]; v != nil && v.session == c.Leave.Session {
			v.leaving = false // the node's record now shows that it is leaving
		}
	case c.Left != nil:
		m.leftApplied(c.Left)
	case c.RestartStep != nil:
		m.restartStepApplied(it, res)
	case c.Abandon != nil:
		m.disconnects.abandoned(res, m.now)
	case c.Activate != nil:
		m.activationApplied(c.Activate.Key, res)
	case c.AdvanceSchedule != nil:
		m.scheduleCommitted(c.AdvanceSchedule.Key)
	case c.ExpireRun != nil:
		m.scheduleCommitted(c.ExpireRun.Key)
	case c.Bump != nil:
		m.bumpApplied()
	case c.TTLRetired != nil:
		m.ttlReduction.proposed = false
	case c.Released != nil:
		m.gen.releasing = false
	}
}
