package node

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// messageCursor begins the cursor of a page that continues with queued messages.
const messageCursor = "m"

// readAlarms lists the contents of checkpoints and then the queued messages, whose senders may be gone.
func readAlarms(state *fsm.State, q backend.Query) (a backend.Answer, err error) {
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
		if size >= backend.MaxPageBytes {
			a.Next = messageCursor + strconv.FormatUint(last, 10)
			break
		}
		a.Alarms, last = append(a.Alarms, describeMessage(m, state.StatusOf(m))), m.Seq
		size += len(m.Send.Data) + backend.RecordBytes
	}
	if size > 0 && hasCode(err, sup.CodeChildNotFound, sup.CodeSupervisorNotFound, sup.CodeSupervisorStopped) {
		return a, nil
	}
	return a, err
}

func describeMessage(m *fsm.Message, status fsm.MessageStatus) sup.AlarmInfo {
	var a alarm.Alarm
	_ = json.Unmarshal(m.Send.Data, &a) // a damaged message must be listed, so that it can be canceled
	return sup.AlarmInfo{
		Supervisor: m.From.Supervisor, Child: m.From.Child, Name: m.Send.Name, Type: a.Type, To: m.Send.To.String(), At: a.At,
		Attempts: status.Attempts, LastError: status.Error, NextAttempt: status.Next,
	}
}

func readStoredAlarms(state *fsm.State, k sup.Key, q backend.Query) (a backend.Answer, err error) {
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
		if size >= backend.MaxPageBytes {
			a.Next = strconv.FormatUint(last, 10)
			break
		}
		more, err := describeAlarms(c.Key, c.Kept.Alarms)
		if err != nil {
			return backend.Answer{}, err
		}
		a.Alarms, last = append(a.Alarms, more...), c.Order
		size += len(c.Kept.Alarms.Data) + len(more)*backend.RecordBytes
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
		info := sup.AlarmInfo{
			Supervisor: k.Supervisor, Child: k.Child, Name: a.Name, Type: a.Type,
			At: a.At, Attempts: a.Attempts, LastError: a.Error,
		}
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
