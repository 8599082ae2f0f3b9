package node

import (
	"context"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// Schedules implements [supervisor.Handle.Schedules].
func (n *Node) Schedules(ctx context.Context, s sup.Name) (all []sup.ScheduleInfo, err error) {
	for after := ""; ; {
		a, err := n.read(ctx, backend.SchedulesQuery(sup.Key{Supervisor: s}, after))
		if err != nil {
			return nil, err
		}
		if all, after = append(all, a.Schedules...), a.Next; after == "" {
			return all, nil
		}
	}
}

// Schedule implements [supervisor.Handle.Schedule].
func (n *Node) Schedule(ctx context.Context, k sup.Key) (sup.ScheduleInfo, error) {
	if k.Child == "" {
		return sup.ScheduleInfo{}, sup.InvalidSpec([]sup.FieldError{{Location: "child", Message: "must not be empty"}})
	}
	a, err := n.read(ctx, backend.SchedulesQuery(k, ""))
	if err != nil {
		return sup.ScheduleInfo{}, err
	}
	return a.Schedules[0], nil
}

// ControlSchedule implements [supervisor.Handle.ControlSchedule].
func (n *Node) ControlSchedule(ctx context.Context, k sup.Key, action sup.ScheduleAction) (run uint64, err error) {
	o, err := n.do(ctx, fsm.Command{ControlSchedule: &fsm.ControlSchedule{Key: k, Action: action}}, idempotencyKey(ctx))
	return o.Run, err
}
