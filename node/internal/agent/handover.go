package agent

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// handover is the state that a machine passes to the next process in a restart in place (U5). That
// process may be of another release. It ignores unknown keys, so a key must never change its
// meaning.
type handover struct {
	Session    sup.Session     `cbor:"1,keyasint"`
	Gen        uint64          `cbor:"2,keyasint"`
	ForeignGen uint64          `cbor:"3,keyasint,omitempty"`
	TermGen    uint64          `cbor:"4,keyasint"`
	Term       uint64          `cbor:"5,keyasint"`
	Deadline   Instant         `cbor:"6,keyasint"`
	Granted    Instant         `cbor:"7,keyasint"`
	Fence      int64           `cbor:"8,keyasint"`
	Stagger    int64           `cbor:"9,keyasint,omitempty"`
	TTL        int64           `cbor:"10,keyasint"`
	H          int64           `cbor:"11,keyasint"`
	Seq        uint64          `cbor:"12,keyasint"`
	RestartSeq uint64          `cbor:"13,keyasint"`
	Commands   []handedCommand `cbor:"14,keyasint,omitempty"`
	Marks      []handedMark    `cbor:"15,keyasint,omitempty"`
	Floor      sup.Incarnation `cbor:"16,keyasint"`
	Reports    []handedReport  `cbor:"17,keyasint,omitempty"`
}

// hasLease reports whether the state has a session with a deadline, and the settings to renew it.
func (h *handover) hasLease() bool {
	hasSettings := h.TTL > 0 && h.H > 0
	return !h.Session.IsZero() && h.Deadline > 0 && hasSettings
}

// handedCommand is the stored form of a child. Only commands survive the restart.
type handedCommand struct {
	Key      sup.Key         `cbor:"1,keyasint"`
	Inc      sup.Incarnation `cbor:"2,keyasint"`
	Session  sup.Session     `cbor:"3,keyasint"`
	Inited   bool            `cbor:"4,keyasint,omitempty"`
	Stopping bool            `cbor:"5,keyasint,omitempty"`
	PID      int             `cbor:"6,keyasint,omitempty"`
	Rechecks uint64          `cbor:"7,keyasint,omitempty"`
	Shutdown int64           `cbor:"8,keyasint,omitempty"`
	KillAt   Instant         `cbor:"9,keyasint,omitempty"`
	Moving   bool            `cbor:"10,keyasint,omitempty"`
	Keep     bool            `cbor:"11,keyasint,omitempty"`
}

type handedMark struct {
	Key sup.Key         `cbor:"1,keyasint"`
	Inc sup.Incarnation `cbor:"2,keyasint"`
}

type handedReport struct {
	Report fsm.Report `cbor:"1,keyasint"`
	Keep   bool       `cbor:"2,keyasint,omitempty"`
}

// Export returns the state for the next process, once RestartProgress has reported Ready. The machine
// must not be stepped afterwards unless the restart is canceled.
func (m *Machine) Export() ([]byte, error) {
	switch {
	case m.restart.stage != readyToExport || m.finished:
		return nil, errors.New("the node lost its lease or began to leave")
	case m.leaseLeft() < m.stepTimeout():
		return nil, errors.New("too little of the extended lease is left")
	}
	h := handover{
		Session: m.session, Gen: m.gen, ForeignGen: m.foreignGen, TermGen: m.leaderTerm.gen, Term: m.leaderTerm.term,
		Deadline: m.deadline, Granted: m.grantedUntil, Fence: m.fenceBudget, Stagger: m.stagger,
		TTL: m.ttl, H: m.renewInterval, Seq: m.renewSeq, RestartSeq: m.restartSeq, Floor: m.marks.floor,
	}
	for _, k := range m.sortedKeys() {
		if c := m.children[k]; !c.actor {
			h.Commands = append(h.Commands, handedCommand{
				Key: k, Inc: c.inc, Session: c.session, Inited: c.initialized, Stopping: c.phase == stopping,
				PID: c.pid, Rechecks: c.readinessSeq, Shutdown: c.shutdownTimeout,
				KillAt: c.killAt, Moving: c.moving, Keep: c.keep,
			})
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(m.marks.highest), compareKeys) {
		h.Marks = append(h.Marks, handedMark{k, m.marks.highest[k]})
	}
	for _, r := range m.reports.queue {
		if !r.acked {
			h.Reports = append(h.Reports, handedReport{r.Report, r.keep})
		}
	}
	return cbor.Marshal(h)
}

// Import returns the machine of a process that has replaced another, whose Export returned state. Its
// first step fences if the lease has expired meanwhile, and it ends the restart by itself.
func Import(cfg Config, state []byte) (*Machine, error) {
	var h handover
	mode, err := cbor.DecOptions{MaxArrayElements: maxReports}.DecMode()
	if err == nil {
		err = mode.Unmarshal(state, &h)
	}
	if err != nil {
		return nil, fmt.Errorf("read the agent's state: %w", err)
	}
	if !h.hasLease() {
		return nil, errors.New("read the agent's state: it has no lease")
	}
	m := New(cfg)
	m.session, m.lastSession, m.gen, m.foreignGen = h.Session, h.Session, max(m.gen, h.Gen), h.ForeignGen
	m.deadline, m.grantedUntil, m.fenceBudget = h.Deadline, h.Granted, h.Fence
	m.stagger, m.ttl, m.renewInterval = h.Stagger, h.TTL, h.H
	m.leaderTerm, m.renewSeq, m.restartSeq = leaderTerm{h.TermGen, h.Term}, h.Seq, h.RestartSeq
	m.restart = restart{stage: retracting, needsResume: true}
	for _, x := range h.Commands {
		c := &child{
			inc: x.Inc, session: x.Session, initialized: x.Inited, pid: x.PID, readinessSeq: x.Rechecks,
			shutdownTimeout: x.Shutdown, killAt: x.KillAt, moving: x.Moving, keep: x.Keep,
		}
		if x.Stopping {
			c.phase = stopping
		} else if x.Inited {
			c.phase = running
		}
		m.addChild(x.Key, c)
	}
	m.marks.floor, m.marks.top = h.Floor, h.Floor
	if !m.mutant(HandoverLosesMarks) {
		for _, x := range h.Marks {
			m.marks.raise(x.Key, x.Inc)
		}
	}
	if !m.mutant(HandoverLosesReports) {
		for _, r := range h.Reports {
			m.reports.add(r.Report, r.Keep)
		}
	}
	return m, nil
}
