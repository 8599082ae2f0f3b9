package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/alarm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// queryAlarms reads the alarms of actors. AlarmsQuery builds it.
const queryAlarms QueryKind = "alarms"

// AlarmsQuery returns the query for the alarms and undelivered durable messages of a child, or for a page
// of those of a supervisor if k.Child is empty.
func AlarmsQuery(k sup.Key, after string) Query {
	return Query{Kind: queryAlarms, Alarms: &k, After: after}
}

// messageCursor begins the cursor of a page that continues with queued messages.
const messageCursor = "m"

// queuesMessages implements actor.Options.Queues. Only the leader can tell that the answer is still no.
func (n *Node) queuesMessages(ctx context.Context) (bool, error) {
	if n.hasQueues.Load() || feature.MessageQueues.In(n.version()) {
		return true, nil
	}
	err := request.RetryBusy(ctx, func() error {
		a, err := n.Read(ctx, Query{Kind: QueryCluster})
		if err == nil && feature.MessageQueues.In(a.Cluster.Version) {
			n.hasQueues.Store(true)
		}
		return err
	})
	return err == nil && n.hasQueues.Load(), err
}

// readAlarms lists the contents of checkpoints and then the queued messages, whose senders may be gone.
func readAlarms(state *fsm.State, q Query) (a Answer, err error) {
	k := *cmp.Or(q.Alarms, &sup.Key{})
	var last uint64
	if cursor, ok := strings.CutPrefix(q.After, messageCursor); ok {
		if last, err = strconv.ParseUint(cursor, 10, 64); err != nil {
			return a, noCursor(q.After)
		}
	} else if a, err = readStoredAlarms(state, k, q); a.Next != "" || k.Supervisor == "" {
		return a, err
	}
	size := 0
	for m := range state.Messages(k.Supervisor) {
		if m.Seq <= last || k.Child != "" && m.From != k {
			continue
		}
		if size >= MaxPageBytes {
			a.Next = messageCursor + strconv.FormatUint(last, 10)
			break
		}
		a.Alarms, last = append(a.Alarms, describeMessage(m, state.StatusOf(m))), m.Seq
		size += len(m.Send.Data) + recordBytes
	}
	if size > 0 && hasCode(err, sup.CodeChildNotFound, sup.CodeSupervisorNotFound, sup.CodeSupervisorStopped) {
		return a, nil
	}
	return a, err
}

func hasCode(err error, codes ...sup.Code) bool {
	p, ok := errors.AsType[*sup.Problem](err)
	return ok && slices.Contains(codes, p.Code)
}

func describeMessage(m *fsm.Message, status fsm.MessageStatus) sup.AlarmInfo {
	var a alarm.Alarm
	_ = json.Unmarshal(m.Send.Data, &a) // a damaged message must be listed, so that it can be canceled
	return sup.AlarmInfo{
		Supervisor: m.From.Supervisor, Child: m.From.Child, Name: m.Send.Name, Type: a.Type, To: m.Send.To.String(), At: a.At,
		Attempts: status.Attempts, LastError: status.Error, NextAttempt: status.Next,
	}
}

func readStoredAlarms(state *fsm.State, k sup.Key, q Query) (a Answer, err error) {
	if k.Child != "" {
		kept, p := state.Checkpoint(k)
		if kept == nil {
			return a, orNil(p)
		}
		a.Checkpoint = &fsm.Kept{Alarms: kept.Alarms} // for CancelAlarm
		a.Alarms, err = describeAlarms(k, kept.Alarms)
		return a, err
	}
	if rec := state.Supervisor(k.Supervisor); rec == nil || rec.Status == sup.StatusStopped {
		return a, state.NoChild(k)
	}
	last, err := strconv.ParseUint(cmp.Or(q.After, "0"), 10, 64)
	if err != nil {
		return a, noCursor(q.After)
	}
	size := 0
	for c := range state.WithAlarms(k.Supervisor, last) {
		if size >= MaxPageBytes {
			a.Next = strconv.FormatUint(last, 10)
			break
		}
		more, err := describeAlarms(c.Key, c.Kept.Alarms)
		if err != nil {
			return Answer{}, err
		}
		a.Alarms, last = append(a.Alarms, more...), c.Order
		size += len(c.Kept.Alarms.Data) + len(more)*recordBytes
	}
	return a, nil
}

func describeAlarms(k sup.Key, stored *fsm.Alarms) (infos []sup.AlarmInfo, err error) {
	pending, err := alarm.Decode(stored.Bytes())
	if err != nil {
		return nil, fmt.Errorf("decode the alarms of %s: %w", k, err)
	}
	ready := alarm.Ready(pending)
	for _, a := range pending {
		info := sup.AlarmInfo{Supervisor: k.Supervisor, Child: k.Child, Name: a.Name, Type: a.Type, At: a.At, Attempts: a.Attempts, LastError: a.Error}
		if a.IsMessage() {
			info.To = a.To.String()
		}
		if slices.Contains(ready, a) {
			info.NextAttempt = a.Due()
		}
		infos = append(infos, info)
	}
	return infos, nil
}

// CancelAlarm removes a pending alarm or an undelivered durable message of a child, by the name that
// [AlarmsQuery] lists. It fails with name_not_found if there is none. A message that is in transit may
// still arrive.
func (n *Node) CancelAlarm(ctx context.Context, k sup.Key, name string) error {
	if queues, err := n.queuesMessages(ctx); err != nil {
		return err
	} else if queues && name != "" && len(name) <= actor.MaxNameBytes && utf8.ValidString(k.String()+"/"+name) {
		err = n.checkpoints.Save(ctx, fsm.Checkpoint{Key: k, Cancel: name})
		if !hasCode(err, sup.CodeStale) { // otherwise no such message is queued
			return err
		}
	}
	a, err := n.Read(ctx, AlarmsQuery(k, ""))
	if err != nil {
		return err
	}
	missing := &sup.Problem{Code: sup.CodeNameNotFound, Name: name, Supervisor: k.Supervisor, Child: k.Child,
		Detail: fmt.Sprintf("child %s has no alarm %.200q", k, name)}
	if a.Checkpoint == nil || !slices.ContainsFunc(a.Alarms, func(i sup.AlarmInfo) bool { return i.Name == name }) {
		return missing
	}
	// An incarnation would overwrite the change, so the cluster accepts it only while there is none.
	err = n.removeStoredAlarm(ctx, k, a.Checkpoint.Alarms.Data, name)
	if !hasCode(err, sup.CodeStale, sup.CodeOlderNodes) {
		return err
	}
	value, _ := json.Marshal(name) // a string cannot fail
	found, err := n.CallChild(ctx, k, actor.Incoming{Type: alarm.CancelType, Value: value}, 0, "")
	if string(found) == "false" {
		return missing
	}
	return err
}

func (n *Node) removeStoredAlarm(ctx context.Context, k sup.Key, stored []byte, name string) error {
	rest, err := alarm.Decode(stored)
	if err != nil {
		return err
	}
	rest = slices.DeleteFunc(rest, func(a *alarm.Alarm) bool { return a.Name == name })
	data, err := alarm.Encode(rest)
	if err != nil {
		return err
	}
	return n.checkpoints.Save(ctx, fsm.Checkpoint{
		Key: k, Alarms: &fsm.Alarms{Due: alarm.WakeAt(rest), Data: data}, OnlyAlarms: true, IfAlarms: stored,
	})
}

var descUndelivered = describe("messages_undelivered",
	"Durable messages in this server's replica, by the behavior of their recipient, which is empty if it is unknown.", "behavior")

func (s *server) collectUndelivered(gauge func(*prometheus.Desc, float64, ...string)) {
	counts := map[string]int{"": 0} // the metric exists before the first message
	s.View(func(state *fsm.State) {
		for k, count := range state.Recipients() {
			var behavior string
			if c := state.Child(k); c != nil {
				behavior = c.Spec.Behavior
			} else if rec := state.Supervisor(k.Supervisor); rec != nil && rec.Spec.ChildTemplate != nil {
				behavior = rec.Spec.ChildTemplate.Behavior
			}
			counts[behavior] += count
		}
	})
	for behavior, count := range counts {
		gauge(descUndelivered, float64(count), behavior)
	}
}
