package node

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// QuerySchedules reads scheduled children. Build it with SchedulesQuery.
const QuerySchedules QueryKind = "schedules"

// schedulesPerPage keeps an answer below MaxPageBytes.
const schedulesPerPage = 500

// SchedulesQuery selects one schedule with its history, those of one supervisor if k.Child is empty,
// or all if k is zero. after is the Next of the previous page.
func SchedulesQuery(k sup.Key, after string) Query {
	return Query{Kind: QuerySchedules, Schedules: &k, After: after}
}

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

// readClock implements agreedtime.Sampler.Read.
func (n *Node) readClock(ctx context.Context, voter sup.NodeName) int64 {
	if voter == n.cfg.Name {
		return time.Now().UnixNano()
	}
	who, _ := n.peers.Who(ctx, peers.Server{Name: voter, Addr: n.peers.Book.Addr(voter)})
	return who.Wall
}

func (s *server) querySchedules(state *fsm.State, q Query) (a Answer, err error) {
	k := *cmp.Or(q.Schedules, &sup.Key{})
	var page []*fsm.Child
	switch {
	case k.Child != "":
		c, p := state.ScheduledChild(k)
		if p != nil {
			return a, p
		}
		page = append(page, c)
	case k.Supervisor != "" && state.Supervisor(k.Supervisor) == nil:
		return a, state.NoChild(k)
	default:
		name, id, _ := strings.Cut(q.After, "/")
		after := sup.Key{Supervisor: sup.Name(name), Child: sup.ChildID(id)}
		compare := func(a, b sup.Key) int {
			return cmp.Or(cmp.Compare(a.Supervisor, b.Supervisor), cmp.Compare(a.Child, b.Child))
		}
		for c := range state.Scheduled() {
			if (k.Supervisor == "" || k.Supervisor == c.Key.Supervisor) && compare(c.Key, after) > 0 {
				page = append(page, c)
			}
		}
		slices.SortFunc(page, func(a, b *fsm.Child) int { return compare(a.Key, b.Key) })
		if len(page) > schedulesPerPage {
			page, a.Next = page[:schedulesPerPage], page[schedulesPerPage-1].Key.String()
		}
	}
	for _, c := range page {
		info := s.scheduleInfo(c, state.Clock())
		if state.Held() {
			info.Blocked = state.WhyHeld()
		}
		if k.Child != "" {
			info.Runs = c.Schedule.Runs()
		}
		a.Schedules = append(a.Schedules, info)
	}
	return a, nil
}

func (s *server) scheduleInfo(c *fsm.Child, clock int64) sup.ScheduleInfo {
	now, _ := s.time.Now()
	info := c.ScheduleInfo(clock, now)
	if !info.Paused {
		info.Blocked = cmp.Or(s.time.Problem(), info.Blocked)
	}
	return info
}

func (s *server) allSchedules() (infos []sup.ScheduleInfo) {
	var children []*fsm.Child
	var clock int64
	s.replica.FSM.View(func(state *fsm.State) { children, clock = slices.Collect(state.Scheduled()), state.Clock() })
	for _, c := range children {
		infos = append(infos, s.scheduleInfo(c, clock))
	}
	return infos
}

// maxScheduleSeries bounds the series of each metric that is labelled by child.
const (
	maxScheduleSeries = 1000
	seriesLimit       = "Leader only; at most 1,000 schedules, those with problems first."
)

var (
	descSchedules = describe("schedules",
		"Schedules by state: enabled, paused, or blocked by a wrong clock or a missing time zone. Leader only.", "state")
	descOverdue = describe("schedule_overdue_seconds",
		"How late a schedule's next success is. "+seriesLimit, "supervisor", "child")
	descLastSuccess = describe("schedule_last_success_timestamp_seconds",
		"End of the last successful run, or 0. "+seriesLimit, "supervisor", "child")
	descJobFailed = describe("schedule_failed",
		"1 if the last run failed, timed out, was lost or missed its start deadline, unless the schedule is paused. "+seriesLimit, "supervisor", "child")
	descJobWaiting = describe("schedule_waiting",
		"1 if a run is waiting because no node can take it. "+seriesLimit, "supervisor", "child")
)

func (s *server) collectSchedules(gauge func(*prometheus.Desc, float64, ...string)) {
	if s.election.Leadership() == nil {
		return
	}
	infos := s.allSchedules()
	states := map[string]float64{"enabled": 0, "paused": 0, "blocked": 0}
	for _, info := range infos {
		switch {
		case info.Paused:
			states["paused"]++
		case info.Blocked != "":
			states["blocked"]++
		default:
			states["enabled"]++
		}
	}
	for state, n := range states {
		gauge(descSchedules, n, state)
	}
	problems := func(i sup.ScheduleInfo) (failed, waiting float64) {
		if i.Failure != "" {
			failed = 1
		}
		if i.Status == sup.StatusPending {
			waiting = 1
		}
		return failed, waiting
	}
	slices.SortStableFunc(infos, func(a, b sup.ScheduleInfo) int {
		aFailed, aWaiting := problems(a)
		bFailed, bWaiting := problems(b)
		return cmp.Or(cmp.Compare(bFailed+bWaiting, aFailed+aWaiting), cmp.Compare(b.Overdue, a.Overdue))
	})
	for _, i := range infos[:min(len(infos), maxScheduleSeries)] {
		last := cmp.Or(i.LastSuccess, new(time.Unix(0, 0)))
		failed, waiting := problems(i)
		gauge(descJobFailed, failed, string(i.Supervisor), string(i.Child))
		gauge(descJobWaiting, waiting, string(i.Supervisor), string(i.Child))
		gauge(descOverdue, i.Overdue.Std().Seconds(), string(i.Supervisor), string(i.Child))
		gauge(descLastSuccess, float64(last.Unix()), string(i.Supervisor), string(i.Child))
	}
}
