package agent

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// reports holds unacknowledged reports in event order (A5).
type reports struct {
	queue   []*report // acknowledged ones stay until they are in front
	unacked map[reportID]*report
}

type report struct {
	fsm.Report
	stream uint64 // on which it was sent last; 0 = never
	sentAt Instant
	acked  bool
	keep   bool // the exit of a keep command, which must survive a lapse
}

// reportID identifies a report. An incarnation has at most one open report of each kind.
type reportID struct {
	key  sup.Key
	inc  sup.Incarnation
	kind fsm.ReportKind // ReportEnded for every end
}

func newReportID(k sup.Key, inc sup.Incarnation, kind fsm.ReportKind) reportID {
	if kind.Final() {
		kind = fsm.ReportEnded
	}
	return reportID{k, inc, kind}
}

func newReports() reports { return reports{unacked: map[reportID]*report{}} }

func (r *reports) full() bool { return len(r.unacked) >= maxReports }

// add queues a report; one that waits already is sent again.
func (r *reports) add(x fsm.Report, keep bool) {
	id := newReportID(x.Key, x.Inc, x.Kind)
	if old := r.unacked[id]; old != nil {
		old.stream = 0
		return
	}
	n := &report{Report: x, keep: keep}
	r.unacked[id] = n
	r.queue = append(r.queue, n)
}

// resendExit sends the end of an incarnation again, if it still waits to be acknowledged.
func (r *reports) resendExit(k sup.Key, inc sup.Incarnation) bool {
	old := r.unacked[reportID{k, inc, fsm.ReportEnded}]
	if old == nil {
		return false
	}
	old.stream = 0
	return true
}

// ack drops an acknowledged report. Acknowledging an exit also drops the start report.
func (r *reports) ack(a lease.Ack) {
	id := newReportID(a.Key, a.Inc, a.Kind)
	if x := r.unacked[id]; x != nil && x.Seq == a.Seq {
		r.remove(id)
	}
	if a.Kind.Final() {
		r.remove(reportID{a.Key, a.Inc, fsm.ReportRunning})
		r.remove(reportID{a.Key, a.Inc, fsm.ReportHanging})
		r.remove(reportID{a.Key, a.Inc, fsm.ReportReadiness})
	}
	r.compact()
}

// compact drops removed reports from the queue.
func (r *reports) compact() {
	for len(r.queue) > 0 && r.queue[0].acked {
		r.queue[0] = nil
		r.queue = r.queue[1:]
	}
	if len(r.queue) > 2*len(r.unacked)+lease.MaxBatch {
		r.queue = slices.DeleteFunc(r.queue, func(x *report) bool { return x.acked })
	}
}

func (r *reports) remove(id reportID) {
	if x := r.unacked[id]; x != nil {
		x.acked = true
		delete(r.unacked, id)
	}
}

func (m *Machine) queueReport(x fsm.Report) { m.reports.add(x, false) }

// sendReports sends the reports that are new or due again, in frames of at most lease.MaxBatch; further ones wait until the
// oldest maxInFlight are acknowledged.
func (m *Machine) sendReports() {
	if m.session.IsZero() || !m.hasLeader() {
		return
	}
	f := lease.FromAgent{Goodbye: m.leaveNotice()}
	n, repeat := 0, m.renewPeriod()+8*m.stagger
	for _, r := range m.reports.queue {
		if r.acked {
			continue
		}
		if n++; n > maxInFlight {
			break
		}
		if r.stream == m.stream.id && m.now < r.sentAt+repeat {
			m.wakeBy(r.sentAt + repeat)
			continue
		}
		r.stream, r.sentAt = m.stream.id, m.now
		m.wakeBy(m.now + repeat)
		if f.Reports == nil {
			f.Reports = make([]fsm.Report, 0, min(min(len(m.reports.unacked), maxInFlight)-n+1, lease.MaxBatch))
		}
		if f.Reports = append(f.Reports, r.Report); len(f.Reports) == lease.MaxBatch {
			m.sendRequest(f)
			f = lease.FromAgent{}
		}
	}
	if f.Goodbye != nil || len(f.Reports) > 0 {
		m.sendRequest(f)
	}
}
