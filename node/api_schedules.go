package node

import (
	"context"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// Schedules implements supervisor.ScheduleCluster.
func (n *Node) Schedules(ctx context.Context, s sup.Name) (all []sup.ScheduleInfo, err error) {
	for after := ""; ; {
		a, err := n.Read(ctx, SchedulesQuery(sup.Key{Supervisor: s}, after))
		if err != nil {
			return nil, err
		}
		if all, after = append(all, a.Schedules...), a.Next; after == "" {
			return all, nil
		}
	}
}

// Schedule implements supervisor.ScheduleCluster.
func (n *Node) Schedule(ctx context.Context, k sup.Key) (sup.ScheduleInfo, error) {
	if k.Child == "" {
		return sup.ScheduleInfo{}, sup.InvalidSpec([]sup.FieldError{{Location: "child", Message: "must not be empty"}})
	}
	a, err := n.Read(ctx, SchedulesQuery(k, ""))
	if err != nil {
		return sup.ScheduleInfo{}, err
	}
	return a.Schedules[0], nil
}

// ControlSchedule implements supervisor.ScheduleCluster.
func (n *Node) ControlSchedule(ctx context.Context, k sup.Key, action sup.ScheduleAction) (run uint64, err error) {
	o, err := n.Do(ctx, fsm.Command{ControlSchedule: &fsm.ControlSchedule{Key: k, Action: action}}, idempotencyKey(ctx))
	return o.Run, err
}

var _ sup.ScheduleCluster = (*Node)(nil)
