package fsm

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// Info returns the public view of a supervisor, which may be stopped (S37).
func (s *State) Info(n sup.Name) (sup.Info, bool) {
	info, ok := s.InfoWithoutHealth(n)
	if ok {
		info.Health = new(s.Health(n))
	}
	return info, ok
}

// InfoWithoutHealth is like Info but does not visit the supervisor's children.
func (s *State) InfoWithoutHealth(n sup.Name) (sup.Info, bool) {
	sv := s.supervisors.Get(n)
	if sv == nil {
		return sup.Info{}, false
	}
	info := sv.info(s.clock, s.wall)
	info.Rollout = s.rolloutInfo(sv)
	return info, true
}

// ChildInfo returns the public view of a child.
func (s *State) ChildInfo(k sup.Key) (sup.ChildInfo, bool) {
	c := s.Child(k)
	if c == nil {
		return sup.ChildInfo{}, false
	}
	return s.info(c), true
}

// WhyHeld explains that nothing starts after a recovery, and until when.
func (s *State) WhyHeld() string {
	when := fmt.Sprintf("%.0f s after the leader was elected", HeldFor.Seconds()) // in version 1
	if s.holdSince > 0 {
		when = "at " + time.Unix(0, s.wall+s.holdSince-s.clock).Add(HeldFor).UTC().Format("15:04:05Z")
	}
	return "held after a recovery: children start once all previous leases have expired, " + when
}

// info is a child for readers.
func (s *State) info(c *Child) sup.ChildInfo {
	i := c.info(s.clock, s.wall, s.Selector(c))
	i.Names = slices.Clone(s.names.by[c.Key])
	if s.onHold && c.Wants && i.PendingReason == "" {
		i.PendingReason = s.WhyHeld()
	}
	return i
}

// Children returns up to limit children of a supervisor that match keep (all if it is nil), in
// start order. after is empty or the previous call's next, which is empty on the last page.
func (s *State) Children(n sup.Name, after string, limit int, keep func(*sup.ChildInfo) bool) (infos []sup.ChildInfo, next string) {
	sv := s.supervisors.Get(n)
	if sv == nil || limit <= 0 {
		return nil, ""
	}
	from, _ := strconv.ParseUint(after, 10, 64)
	var last uint64
	for _, c := range sv.from(from) {
		if c == nil {
			continue
		}
		i := s.info(c)
		if keep != nil && !keep(&i) {
			continue
		}
		if len(infos) >= limit {
			return infos, strconv.FormatUint(last, 10)
		}
		infos, last = append(infos, i), c.Order
	}
	return infos, ""
}

// from returns the rows of the children after order, including holes.
func (sv *supervisor) from(order uint64) []*Child {
	rows := sv.children.Rows()
	if order == 0 {
		return rows
	}
	i := sort.Search(len(rows), func(i int) bool {
		for rows[i] == nil { // the last row is never a hole
			i++
		}
		return rows[i].Order > order
	})
	return rows[i:]
}

// Obstacle returns the worker that blocks a supervisor's operation, at any depth: one that is
// stopping, or else one whose init hangs (S14a). It returns nil if there is none.
func (s *State) Obstacle(n sup.Name) (hangs *Child) {
	sv := s.supervisors.Get(n)
	if sv == nil || sv.record.Op == nil || sv.occupied == sv.active && !sv.record.awaitsRollout() {
		return nil
	}
	from := sv.record.Op.Cursor
	if sv.record.stopsTogether() || sv.inRollingUpdate() {
		from = 0
	}
	for _, c := range sv.unsettledFrom(max(from, 1) - 1) {
		switch {
		case c == nil:
		case c.inStep(StepNested) && hangs == nil:
			hangs = s.Within(c)
		case c.Phase == Stopping:
			return s.Within(c)
		case c.Phase == Placed && hangs == nil:
			if x := s.Within(c); x != nil && x.Hanging {
				hangs = x
			}
		}
	}
	return hangs
}

// Within returns c if it is a worker, and otherwise the Obstacle of that nested supervisor.
func (s *State) Within(c *Child) *Child {
	if c.IsSupervisor() {
		return s.Obstacle(c.Key.Supervisor.Sub(c.Key.Child))
	}
	return c
}

// Busy returns the number of a supervisor's children that are starting or stopping.
func (s *State) Busy(n sup.Name) int {
	if sv := s.supervisors.Get(n); sv != nil {
		return sv.busy()
	}
	return 0
}

// Counts returns the result of count_children (S35), or zero for an unknown supervisor.
func (s *State) Counts(n sup.Name) sup.Counts {
	sv := s.supervisors.Get(n)
	if sv == nil {
		return sup.Counts{}
	}
	return sup.Counts{Specs: sv.children.Len(), Active: sv.active, Supervisors: sv.subs, Workers: sv.children.Len() - sv.subs}
}
