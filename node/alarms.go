package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/alarm"
	sup "github.com/supnode/supnode/supervisor"
)

// queryAlarms reads the alarms of actors. AlarmsQuery builds it.
const queryAlarms QueryKind = "alarms"

// AlarmsQuery returns the query for the alarms and undelivered durable messages of a child, or for a page
// of those of a supervisor if k.Child is empty.
func AlarmsQuery(k sup.Key, after string) Query {
	return Query{Kind: queryAlarms, Alarms: &k, After: after}
}

func readAlarms(state *fsm.State, q Query) (a Answer, err error) {
	k := *cmp.Or(q.Alarms, &sup.Key{})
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
	if p, ok := errors.AsType[*sup.Problem](err); !ok || p.Code != sup.CodeStale && p.Code != sup.CodeOlderNodes {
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
