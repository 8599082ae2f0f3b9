package supervisor

import "context"

// scheduleCluster is a Cluster that runs schedules. *node.Node implements it. See the corresponding
// methods of Handle.
type scheduleCluster interface {
	// Schedules lists the schedules of all supervisors if n is empty.
	Schedules(ctx context.Context, n Name) ([]ScheduleInfo, error)
	Schedule(ctx context.Context, k Key) (ScheduleInfo, error)
	ControlSchedule(ctx context.Context, k Key, action ScheduleAction) (run uint64, err error)
}

// Schedules lists the supervisor's scheduled children, without their history.
func (h *Handle) Schedules(ctx context.Context) ([]ScheduleInfo, error) {
	at, err := extension[scheduleCluster](h)
	if err != nil {
		return nil, err
	}
	return at.Schedules(ctx, h.name)
}

// Schedule returns the state and history of a scheduled child.
func (h *Handle) Schedule(ctx context.Context, id ChildID) (ScheduleInfo, error) {
	at, err := extension[scheduleCluster](h)
	if err != nil {
		return ScheduleInfo{}, err
	}
	return at.Schedule(ctx, Key{Supervisor: h.name, Child: id})
}

// ControlSchedule returns once the action is committed. For ScheduleRun, it returns the run's ID.
func (h *Handle) ControlSchedule(ctx context.Context, id ChildID, action ScheduleAction) (run uint64, err error) {
	at, err := extension[scheduleCluster](h)
	if err != nil {
		return 0, err
	}
	return at.ControlSchedule(ctx, Key{Supervisor: h.name, Child: id}, action)
}
