package agent

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// reports holds the reports that no leader has acknowledged. They are sent again until one does (A5).
type reports struct {
	// queue has the reports in the order of their events. An acknowledged report stays in it
	// until compact removes it, so that an acknowledgment needs no search.
	queue []*report
	// unacked indexes exactly those reports in queue whose acked is false.
	unacked map[reportID]*report
}

// report is a report with the state of its delivery.
type report struct {
	fsm.Report
	// stream is the stream on which the report was last sent, at sentAt. If that is not the current
	// stream, the report is sent at once, so setting it to zero forces a repetition.
	stream uint64
	sentAt Instant
	acked  bool // it was acknowledged or superseded, and is never sent again
	keep   bool // it is the exit of a keep command, which must survive a lapse
}

// reportID identifies a report. An incarnation has at most one unacknowledged report of each kind.
type reportID struct {
	key  sup.Key
	inc  sup.Incarnation
	kind fsm.ReportKind // ReportEnded stands for every kind of exit
}

func newReportID(k sup.Key, inc sup.Incarnation, kind fsm.ReportKind) reportID {
	if kind.Final() {
		kind = fsm.ReportEnded
	}
	return reportID{k, inc, kind}
}

func newReports() reports { return reports{unacked: map[reportID]*report{}} }

func (r *reports) full() bool { return len(r.unacked) >= maxReports }

// add queues a report. If the same report is already queued, that one is sent again instead.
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

// resendExit has the report of an incarnation's exit sent again. It returns false if no such report
// is waiting to be acknowledged.
func (r *reports) resendExit(k sup.Key, inc sup.Incarnation) bool {
	old := r.unacked[reportID{k, inc, fsm.ReportEnded}]
	if old == nil {
		return false
	}
	old.stream = 0
	return true
}

// ack drops an acknowledged report. Acknowledging an exit also drops the incarnation's other
// reports.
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

// sendReports sends the reports that are new or due to be repeated, in frames of at most
// lease.MaxBatch. Only the oldest maxInFlight reports are sent; the others wait for acknowledgments.
func (m *Machine) sendReports() {
	if m.session.IsZero() || !m.hasLeader() {
		return
	}
	f := lease.FromAgent{Goodbye: m.leaveNotice()}
	inFlight, resendAfter := 0, m.renewPeriod()+8*m.stagger
	for _, r := range m.reports.queue {
		if r.acked {
			continue
		}
		inFlight++
		if inFlight > maxInFlight {
			break
		}
		if r.stream == m.stream.id && m.now < r.sentAt+resendAfter {
			m.wakeBy(r.sentAt + resendAfter)
			continue
		}
		r.stream, r.sentAt = m.stream.id, m.now
		m.wakeBy(m.now + resendAfter)
		if f.Reports == nil {
			f.Reports = make([]fsm.Report, 0, min(min(len(m.reports.unacked), maxInFlight)-inFlight+1, lease.MaxBatch))
		}
		f.Reports = append(f.Reports, r.Report)
		if len(f.Reports) == lease.MaxBatch {
			m.sendRequest(f)
			f = lease.FromAgent{}
		}
	}
	if f.Goodbye != nil || len(f.Reports) > 0 {
		m.sendRequest(f)
	}
}
