package node

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// childrenPage returns up to limit matching children after the cursor, in about room bytes. Reading
// copies them, so it sizes each step to the remaining room.
func childrenPage(
	s *fsm.State, of sup.Name, after string, limit, room int, keep func(*sup.ChildInfo) bool,
) (infos []sup.ChildInfo, next string) {
	size, step := 0, 1
	for next = after; ; {
		var more []sup.ChildInfo
		more, next = s.Children(of, next, min(step, limit-len(infos)), keep)
		for _, c := range more {
			size += backend.ChildBytes(c)
		}
		if infos = append(infos, more...); next == "" || len(infos) >= limit || size >= room {
			return infos, next
		}
		step = max(1, (room-size)*len(infos)/size)
	}
}

// replicasPage is childrenPage for one replica set. Its cost does not depend on the set's siblings.
func replicasPage(s *fsm.State, q backend.Query, limit int, keep func(*sup.ChildInfo) bool) (infos []sup.ChildInfo, next string) {
	last, _ := strconv.ParseUint(q.After, 10, 64) // validated by the caller
	size := 0
	for _, c := range s.Replicas(sup.Key{Supervisor: q.Supervisor, Child: q.ReplicaOf}) {
		if c.Order <= last {
			continue
		}
		if len(infos) >= limit || size >= backend.MaxPageBytes {
			return infos, strconv.FormatUint(last, 10)
		}
		if info, _ := s.ChildInfo(c.Key); keep(&info) {
			infos, size, last = append(infos, info), size+backend.ChildBytes(info), c.Order
		}
	}
	return infos, ""
}

// allChildrenPage is childrenPage over all supervisors in creation order. Its cursor combines the
// next child's supervisor with the preceding child.
func allChildrenPage(
	s *fsm.State, after string, limit int, lists func(sup.Name) bool, keep func(*sup.ChildInfo) bool,
) (infos []sup.ChildInfo, next string, err error) {
	of, child, _ := strings.CutLast(after, "-")
	from, before, err := supervisorCursor(of)
	if _, wrong := strconv.ParseUint(child, 10, 64); err != nil || child != "" && wrong != nil {
		return nil, "", noCursor(after)
	}
	size, index, given := 0, from, uint64(0)
	for v := range s.Supervisors() {
		if v.Created != index {
			index, given = v.Created, 0
		}
		if given++; v.Created < from || v.Created == from && given <= before || !lists(v.Name) {
			continue
		}
		at := fmt.Sprintf("%d.%d", index, given-1)
		if at != of {
			child = ""
		}
		if len(infos) >= limit || size >= backend.MaxPageBytes {
			return infos, at, nil
		}
		more, rest := childrenPage(s, v.Name, child, limit-len(infos), backend.MaxPageBytes-size, keep)
		for _, c := range more {
			size += backend.ChildBytes(c)
		}
		if infos = append(infos, more...); rest != "" {
			return infos, at + "-" + rest, nil
		}
	}
	return infos, "", nil
}

// eventsPage examines up to limit events with IDs above since, which must not precede the history. It returns those
// that may concern app, and the ID of the last that it has examined.
func eventsPage(s *fsm.State, app sup.Name, since, newest uint64, limit int) (events []sup.Event, examined uint64) {
	if since >= newest {
		return nil, since
	}
	size, last := 0, min(since+uint64(limit), newest)
	for e := range s.EventsOf(app, since, last) {
		events = append(events, e)
		if size += backend.EventBytes(e); size >= backend.MaxPageBytes {
			return events, e.ID
		}
	}
	return events, last
}

// supervisorsPage returns a page of supervisors in creation order. One log entry can create
// several, so the cursor is a log index and an offset.
func supervisorsPage(s *fsm.State, after string, lists func(sup.Name) bool) (infos []sup.Info, next string, err error) {
	from, skip, err := supervisorCursor(after)
	if err != nil {
		return nil, "", err
	}
	infos = []sup.Info{}
	size, index, given := 0, from, uint64(0)
	for v := range s.Supervisors() {
		if v.Created != index {
			index, given = v.Created, 0
		}
		given++
		if v.Created < from || v.Created == from && given <= skip || !lists(v.Name) {
			continue
		}
		if size >= backend.MaxPageBytes {
			return infos, next, nil
		}
		info, _ := s.Info(v.Name)
		infos, next = append(infos, info), fmt.Sprintf("%d.%d", index, given)
		size += backend.SupervisorBytes(info)
	}
	return infos, "", nil
}

func supervisorCursor(after string) (index, given uint64, err error) {
	if after == "" {
		return 0, 0, nil
	}
	first, second, _ := strings.Cut(after, ".")
	index, err = strconv.ParseUint(first, 10, 64)
	if err == nil {
		given, err = strconv.ParseUint(second, 10, 64)
	}
	if err != nil {
		return 0, 0, noCursor(after)
	}
	return index, given, nil
}

func noCursor(after string) error {
	return &sup.Problem{Code: sup.CodeInvalidSpec, Detail: fmt.Sprintf("after=%q is not a valid cursor", after),
		Errors: []sup.FieldError{{Location: "after", Message: "use the `next` value of the previous page"}}}
}
