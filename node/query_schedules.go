package node

import (
	"cmp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// schedulesPerPage keeps an answer below MaxPageBytes.
const schedulesPerPage = 500

func (s *server) querySchedules(state *fsm.State, q backend.Query) (a backend.Answer, err error) {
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
			if (k.Supervisor == "" || k.Supervisor == c.Key.Supervisor) && q.Lists(c.Key.Supervisor) && compare(c.Key, after) > 0 {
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
