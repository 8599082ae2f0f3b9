package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Check verifies the invariants of the state; its error names the first one that is broken.
//
//	C1 slot guard: a slot's phase, wish, node, session and incarnation fit together
//	C2 a held slot is on a live member, in that member's live session, with an incarnation that the log has reached; or in a
//	   session that is over and whose slots are being freed; or disconnected on a down member. No slot conflicts with an orphan
//	C3 the lists of wanting slots and of each member's slots are exactly those of the child records, by rising seats
//	C4 start order: children of a supervisor have rising Orders, below NextOrder
//	C5 operations: status, operation, cursor and what is outstanding fit together
//	C6 every waiter has a pending request, and every pending request waits in exactly one place; a message that is delivered
//	   has a claim, and the replies that are kept are those of the outcomes
//	C7 windows ascend, are not ahead of the clock, and hold at most max_restarts stamps
//	C8 event ids have no gap
//	C9 counts are those of the records
//	C10 a drained node is not up; who is to move there is not there, and runs or moves; forgotten nodes are no members; those that vote are the servers, where these are known
//	C11 where children start in order at most one is about to, none is left waiting for its turn, and requests wait meanwhile
//	C12 a group that goes down waits for the child at its cursor; those after it are down and due
//	C13 a change of a manifest first waits for the child at its cursor, those after it that leave being down, then for inits; or for
//	   those whose turn it is, where it replaces children one by one
//	C14 a supervisor that is a child does what its parent's record of it says
//	C15 a name is one child's, which is there, or comes again with its tree
//	C16 retained data belongs to a top-level supervisor, matches its status and is counted correctly
//	C20 steps and turns match their rollout, and the replica index matches the children
//	C17 a scheduled child has an active run exactly when it is not idle
func (s *State) Check() error {
	// The other checks rely on the indexes, but a wrong slot explains more than the index that it upsets.
	for _, check := range []func() error{s.checkChildren, s.checkIndexes, s.checkRecords} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// checkRestored is Check for a state whose indexes were just built from its records. Comparing the two
// would add a quarter to the time to load a large snapshot.
func (s *State) checkRestored() error {
	if err := s.checkChildren(); err != nil {
		return err
	}
	return s.checkRecords()
}

// checkRecords verifies that the records fit each other.
func (s *State) checkRecords() error {
	waits := map[string]int{}
	running, stopped := 0, 0
	for sv := range s.supervisors.All() {
		if err := s.checkTree(sv, waits); err != nil {
			return err
		}
		if sv.record.Status == sup.StatusStopped {
			stopped++
		} else {
			running++
		}
		if k, isSub := sv.record.Name.Parent(); isSub && sv.record.Status != sup.StatusStopped {
			if c := s.Child(k); c == nil || !c.IsSupervisor() {
				return fmt.Errorf("C14: supervisor %q has no parent", sv.record.Name)
			}
		}
	}
	if running != s.running || stopped != len(s.stopped) || stopped > MaxStopped {
		return fmt.Errorf("C9: %d supervisors run and %d are stopped; counted %d and %d", running, stopped, s.running, len(s.stopped))
	}
	var last uint64
	for _, n := range s.stopped {
		rec := s.Supervisor(n)
		if rec == nil || rec.Status != sup.StatusStopped || rec.Stopped <= last {
			return fmt.Errorf("C9: stopped supervisor %q is missing or out of order", n)
		}
		last = rec.Stopped
	}
	for _, check := range []func() error{s.checkMembers, s.checkOrphans, s.checkTrees, s.checkNames} {
		if err := check(); err != nil {
			return err
		}
	}
	if err := s.checkRequests(waits); err != nil {
		return err
	}
	return s.checkHistory()
}

// checkLosses verifies that a member lists exactly the ended sessions that hold slots, oldest first.
func (m *member) checkLosses() error {
	var sessions, listed []sup.Session
	for c := range m.lost.all() {
		if live := m.slots.first(); live != nil && live.Seat <= c.Seat {
			return fmt.Errorf("C3: slot %s of an ended session of %s is newer than slot %s", c.Key, m.node.Name, live.Key)
		}
		if n := len(sessions); n == 0 || sessions[n-1] != c.Session {
			sessions = append(sessions, c.Session)
		}
	}
	for _, l := range m.node.Losses {
		listed = append(listed, l.Session)
	}
	if !slices.Equal(sessions, listed) {
		return fmt.Errorf("C2: sessions %v of %s have ended and hold slots, but %v are listed", sessions, m.node.Name, listed)
	}
	return nil
}

func (s *State) checkMembers() error {
	for i, m := range s.members {
		n := m.node
		if i > 0 && s.members[i-1].node.Name >= n.Name {
			return fmt.Errorf("C3: member %q is out of order", n.Name)
		}
		if n.Session.Seq > s.session {
			return fmt.Errorf("C2: member %q has session %s, the last one is %d", n.Name, n.Session, s.session)
		}
		if err := m.checkLosses(); err != nil {
			return err
		}
		if n.Drained && n.Status == MemberUp || n.Goodbye && (!n.Drained || !n.Live()) {
			return fmt.Errorf("C10: node %q is %s, drained=%t, goodbye=%t", n.Name, n.Status, n.Drained, n.Goodbye)
		}
		if s.servers != nil && n.Voter != s.isServer(n.Name) {
			return fmt.Errorf("C10: node %q: voter=%t, and the servers are %v", n.Name, n.Voter, s.servers)
		}
	}
	for i, f := range s.forgot {
		if i > 0 && s.forgot[i-1].Node >= f.Node || s.member(f.Node) != nil || f.Session.Seq > s.session {
			return fmt.Errorf("C10: node %q is wrongly listed as forgotten", f.Node)
		}
	}
	return nil
}

func (s *State) checkRequests(waits map[string]int) error {
	delete(waits, "")
	for r := range s.requests.pending.All() {
		if r.Outcome != nil || waits[r.Key] != 1 {
			return fmt.Errorf("C6: request %q is pending and waits in %d places", r.Key, waits[r.Key])
		}
	}
	if len(waits) != s.requests.pending.Len() {
		return fmt.Errorf("C6: %d requests wait, %d are pending", len(waits), s.requests.pending.Len())
	}
	for r := range s.requests.delivering.All() {
		if r.Outcome != nil || r.Deliver == nil || r.Deliver.Claim == 0 {
			return fmt.Errorf("C6: request %q is wrongly listed as delivered", r.Key)
		}
	}
	replies := 0
	for r := range s.requests.client.All() {
		if replies += len(r.Outcome.Reply); len(r.Outcome.Reply) > 0 && s.requests.replying.Get(r.Key) != r {
			return fmt.Errorf("C6: the reply to request %q is not counted", r.Key)
		}
	}
	if replies != s.requests.replies || replies > MaxReplies {
		return fmt.Errorf("C6: %d bytes of replies are kept; counted %d", replies, s.requests.replies)
	}
	for _, q := range []*ordered.Map[string, request]{&s.requests.own, &s.requests.client} {
		born := int64(-1 << 63)
		for r := range q.All() {
			if r.Outcome == nil || r.Born < born || r.Born > s.clock {
				return fmt.Errorf("C6: request %q is wrongly listed as completed", r.Key)
			}
			born = r.Born
		}
	}
	if s.requests.len() > MaxKeys {
		return fmt.Errorf("C6: %d requests are kept", s.requests.len())
	}
	return nil
}

func (s *State) checkHistory() error {
	next := s.history.oldest()
	var size int64
	for _, c := range s.history.chunks {
		n := uint64(0)
		for range c.all() {
			n++
		}
		if c.First != next || c.Count != n || n == 0 {
			return fmt.Errorf("C8: a chunk of %d events begins at %d instead of %d", n, c.First, next)
		}
		next += n
		size += int64(len(c.Data))
	}
	if next != s.history.newest+1 || size != s.history.size {
		return fmt.Errorf("C8: the newest event is %d instead of %d, %d bytes instead of %d", s.history.newest, next-1, s.history.size, size)
	}
	return nil
}

// checkNames verifies invariant C15.
func (s *State) checkNames() error {
	if s.names.Len() > MaxNames {
		return fmt.Errorf("C15: %d names are registered", s.names.Len())
	}
	// See migrateToV3 for the holders that earlier versions allow.
	if err := s.names.Check(func(k sup.Key) bool { return !s.has(feature.WorkerNames) || s.canHoldName(k) }); err != nil {
		return fmt.Errorf("C15: %w", err)
	}
	return nil
}

// checkOrphans verifies that orphans are on known nodes and that no slot conflicts with them.
func (s *State) checkOrphans() error {
	for _, o := range s.Orphans("") {
		if n := s.Node(o.Node); n == nil || n.Status == MemberLeft {
			return fmt.Errorf("C2: orphan %s is on node %s, which is gone", o.Key, o.Node)
		}
		if c := s.Child(o.Key); c != nil && c.Node != "" && s.blockedByOrphan(c, c.Node) != "" {
			return fmt.Errorf("C2: slot %s is held on %s despite its orphan on %s", o.Key, c.Node, o.Node)
		}
	}
	return nil
}

// checkTrees verifies invariant C16.
func (s *State) checkTrees() error {
	var evictable int64
	for t := range s.trees.All() {
		rec := s.Supervisor(t.Name)
		switch {
		case rec == nil:
			return fmt.Errorf("C16: data is retained for the unknown supervisor %q", t.Name)
		case rec.Status == sup.StatusRunning && (t.Retains || t.shelved.Len() > 0):
			return fmt.Errorf("C16: running supervisor %q has data from before its start", t.Name)
		case rec.Status == sup.StatusStopped && (t.Stopped == nil || t.shelved.Len() > 0):
			return fmt.Errorf("C16: stopped supervisor %q cannot be resumed", t.Name)
		}
		evictable += s.evictableBytes(t)
	}
	if evictable != s.evictable {
		return fmt.Errorf("C16: %d bytes are retained; counted %d", evictable, s.evictable)
	}
	return nil
}

// checkSchedule verifies invariant C17.
func (s *State) checkSchedule(c *Child) error {
	switch st := c.Schedule; {
	case (st == nil) != (c.Spec.Schedule == nil):
		return fmt.Errorf("C17: the schedule state of %s does not match its spec", c.Key)
	case st == nil:
	case s.mayBeginRuns(c) && (st.Run == nil) != c.isDown(), st.Run == nil && (st.Queued != 0 || st.NextSpec != nil):
		return fmt.Errorf("C17: child %s is %s with run %+v", c.Key, c.Status(s.clock), st.Run)
	}
	return nil
}
