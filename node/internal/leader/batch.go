package leader

import (
	"reflect"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// item is a queued or proposed command.
type item struct {
	cmd        fsm.Command
	size       int  // estimated size of the encoded command
	fromClient bool // the command is a client's request, which is answered under requestID
	requestID  uint64
	stream     uint64 // the stream that gets the reply to an agent's command
}

func newItem(c fsm.Command, stream uint64) *item {
	it := &item{cmd: c, stream: stream}
	if c.Report != nil { // reports come in bulk, so skip the command's many empty fields
		it.size = sizeOf(c.Report)
	} else {
		it.size = sizeOf(&it.cmd)
	}
	return it
}

// queues holds the commands waiting to be proposed, in arrival order.
type queues struct {
	own      []*item // commands that the leader itself issues, such as NodeDown, Move and Bump
	agents   []*item // commands from agents; reports are dropped once there are MaxReports
	requests []*item // requests from clients; at most MaxRequests

	// reported has every report from when it is queued until it is applied, so that a report that
	// an agent repeats enters the log only once.
	reported map[reportID]*item
}

// reportID identifies a queued or proposed report, for deduplication.
type reportID struct {
	key  sup.Key
	inc  sup.Incarnation
	kind fsm.ReportKind
	seq  uint64
}

func newQueues() queues { return queues{reported: map[reportID]*item{}} }

func idOf(r *fsm.Report) reportID { return reportID{r.Key, r.Inc, r.Kind, r.Seq} }

// take dequeues the next entry's commands: the leader's, then the agents', then the clients'. While
// clients wait, agents get at most three quarters of an entry.
func (q *queues) take() (items []*item, size int) {
	pull := func(from *[]*item, limit int) {
		for len(*from) > 0 && limit > 0 && len(items) < MaxCommands {
			it := (*from)[0]
			if len(items) > 0 && size+it.size > MaxEntryBytes {
				return
			}
			(*from)[0] = nil
			*from = (*from)[1:]
			items = append(items, it)
			size += it.size
			limit--
		}
	}
	pull(&q.own, MaxCommands)
	if len(q.requests) > 0 {
		pull(&q.agents, MaxCommands*3/4)
	} else {
		pull(&q.agents, MaxCommands)
	}
	pull(&q.requests, MaxCommands)
	return items, size
}

// queueRequest queues a client's request.
func (m *Machine) queueRequest(ev Asked) {
	waiting := &m.queues.requests
	if ev.Command.Stage != nil {
		waiting = &m.parts.waiting
	}
	if len(*waiting) >= MaxRequests {
		m.emit(Answer{ID: ev.ID, Result: fsm.Result{Status: fsm.Refused, Problem: &sup.Problem{
			Code: sup.CodeBusy, Bound: MaxRequests, Detail: "the leader has too many requests waiting; try again later",
		}}})
		return
	}
	m.noteRequest(&ev.Command)
	it := newItem(ev.Command, 0)
	it.fromClient, it.requestID = true, ev.ID
	*waiting = append(*waiting, it)
	if m.mutant(AnswerBeforeCommit) {
		it.fromClient = false
		k := ev.Command.Concerns()
		m.emit(Answer{ID: ev.ID, Result: fsm.Result{Status: fsm.OK, Outcome: &fsm.Outcome{Supervisor: k.Supervisor, Child: k.Child}}})
	}
}

// queueReports queues an agent's reports, skipping duplicates.
func (m *Machine) queueReports(s *stream, rs []fsm.Report) {
	for i := range rs {
		r := &rs[i]
		if c := m.st.Child(r.Key); c != nil && c.Inc == r.Inc && c.Node != s.node {
			continue // a node may report only on its own children
		}
		if o, ok := m.st.Orphan(r.Key, r.Inc); ok && o.Node != s.node {
			continue
		}
		m.noteMoveStopped(r)
		m.noteMoveStarted(r)
		if r.Kind.Final() {
			m.dropStrayStop(s, r)
		}
		if it := m.queues.reported[idOf(r)]; it != nil {
			it.stream = s.id // acknowledge the report on the stream that repeated it last
			continue
		}
		if len(m.queues.agents) >= MaxReports {
			return
		}
		it := newItem(fsm.Command{Report: r}, s.id)
		m.queues.reported[idOf(r)] = it
		m.queues.agents = append(m.queues.agents, it)
	}
}

// acks gathers acknowledgements by stream, in the order of the reports.
type acks struct {
	streams  []uint64
	byStream map[uint64][]lease.Ack
}

func (a *acks) add(stream uint64, r *fsm.Report) {
	if a.byStream == nil {
		a.byStream = map[uint64][]lease.Ack{}
	}
	if len(a.byStream[stream]) == 0 {
		a.streams = append(a.streams, stream)
	}
	a.byStream[stream] = append(a.byStream[stream], lease.Ack{Key: r.Key, Inc: r.Inc, Kind: r.Kind, Seq: r.Seq})
}

func (m *Machine) sendAcks(a *acks) {
	for _, id := range a.streams {
		s, rest := m.streams[id], a.byStream[id]
		for s != nil && len(rest) > 0 {
			n := min(len(rest), lease.MaxBatch)
			m.send(s, lease.ToAgent{Acks: rest[:n:n]})
			rest = rest[n:]
		}
	}
}

// valueOverhead covers the key and the head of an encoded value, and empty values next to it.
const valueOverhead = 16

// sizeOf returns an upper estimate of the encoded size of *v. It is much cheaper than encoding.
func sizeOf[T any](v *T) int { return valueOverhead + sizeOfValue(reflect.ValueOf(v)) }

func sizeOfValue(v reflect.Value) int {
	n := valueOverhead
	switch v.Kind() {
	case reflect.Pointer:
		return sizeOfValue(v.Elem())
	case reflect.String:
		n += v.Len()
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); !field.IsZero() {
				n += sizeOfValue(field)
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return n + v.Len()
		}
		for i := range v.Len() {
			n += sizeOfValue(v.Index(i))
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			n += sizeOfValue(it.Key()) + sizeOfValue(it.Value())
		}
	}
	return n
}
