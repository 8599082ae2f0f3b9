package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Check verifies the invariants of the state. Its error begins with the code of the first one that
// is violated. The package comment defines slots, seats and operations.
//
//   - C1: A child has a node, a session and an incarnation only while it holds its slot, and its
//     flags are those that its phase allows.
//   - C2: A held slot belongs to the current session of a live node, to an ended session whose slots
//     are being freed, or to a disconnected command on a node that is down. No child holds a slot
//     where an orphan of it forbids that.
//   - C3: The list of children that wait for a node, and each node's list of slots, match the child
//     records and are sorted by seat.
//   - C4: The children of a supervisor are sorted by Order, which does not exceed NextOrder.
//   - C5: A supervisor's operation matches its status, and waits for children that can complete it.
//   - C6: Each pending request waits in exactly one place, and nothing else waits. Each message that
//     is being delivered is claimed by a node. The size of the retained replies is counted correctly.
//   - C7: A restart window is sorted and has at most max_restarts entries. Only a delayed restart
//     lies in the future.
//   - C8: Event IDs are consecutive.
//   - C9: Every cached count equals a count of the records.
//   - C10: A drained node does not have the status up. A child with a move target is on another
//     node, and is running or moving. A removed node is not a member. If the state lists the
//     servers, they are exactly the voters.
//   - C11: Under one_for_all and rest_for_one, at most one child is starting, and one is whenever
//     others are due. An operation is in progress meanwhile, so that requests queue.
//   - C12: A group that restarts stops its children in reverse order. The child at the cursor is
//     stopping, and later ones have stopped and are due to start.
//   - C13: An apply always waits for a child. It stops children in reverse order and then starts
//     them, or, in a rolling update, waits for the children that hold turns.
//   - C14: The status of a sub-supervisor matches the phase of its child record in the parent.
//   - C15: Each global name belongs to one worker, which exists or returns when its subtree restarts.
//   - C16: Retained data belongs to a top-level supervisor, matches its status and is counted correctly.
//   - C17: A scheduled child has an active run exactly when it is not idle.
//   - C18: Every recipient that is recorded has an undelivered message.
//   - C20: Steps and turns match their rollout, and the replica index matches the children.
func (s *State) Check() error {
	// An invalid child record also breaks the indexes, so it is reported first. The remaining checks
	// rely on the indexes.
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

// checkRecords verifies the invariants that relate several records.
func (s *State) checkRecords() error {
	waits := map[string]int{} // by idempotency key, the number of places in which a request waits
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
	if running != s.running || stopped != len(s.stopped) || len(s.evictableStopped()) > MaxStopped {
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
	for _, check := range []func() error{s.checkMembers, s.checkOrphans, s.checkTrees, s.checkNames, s.checkMessages} {
		if err := check(); err != nil {
			return err
		}
	}
	if err := s.checkRequests(waits); err != nil {
		return err
	}
	return s.checkHistory()
}

// checkLosses verifies that a node's record lists exactly the ended sessions that hold slots, oldest first.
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
		drainedButUp := n.Drained && n.Status == MemberUp
		strayGoodbye := n.Goodbye && (!n.Drained || !n.Live())
		if drainedButUp || strayGoodbye {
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

// checkRequests verifies invariant C6. waits counts the places in which each request waits.
func (s *State) checkRequests(waits map[string]int) error {
	delete(waits, "") // a queued request may have no idempotency key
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
		replies += len(r.Outcome.Reply)
		if len(r.Outcome.Reply) > 0 && s.requests.replying.Get(r.Key) != r {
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
	if s.requests.len() > maxKeys {
		return fmt.Errorf("C6: %d requests are kept", s.requests.len())
	}
	return nil
}

func (s *State) checkHistory() error {
	next := s.history.oldest()
	var size int64
	for _, c := range s.history.chunks {
		n := c.countEvents()
		if c.First != next || c.Count != n || n == 0 {
			return fmt.Errorf("C8: a chunk of %d events begins at %d instead of %d", n, c.First, next)
		}
		next += n
		size += int64(len(c.Data))
	}
	if next != s.history.newest+1 || size != s.history.size {
		return fmt.Errorf("C8: the newest event is %d instead of %d, %d bytes instead of %d",
			s.history.newest, next-1, s.history.size, size)
	}
	return nil
}

// checkNames verifies invariant C15.
func (s *State) checkNames() error {
	if s.names.Len() > maxNames {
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
		case rec.Status != sup.StatusStopped && t.HasKeys:
			return fmt.Errorf("C16: supervisor %q is exempt from eviction, but is not stopped", t.Name)
		case rec.Status == sup.StatusStopped && t.removed.Len() > 0 && !t.HasKeys:
			return fmt.Errorf("C16: the retained keys of supervisor %q could be evicted", t.Name)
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

// checkMessages verifies invariant C18.
func (s *State) checkMessages() error {
	for k, count := range s.Recipients() {
		if count == 0 {
			return fmt.Errorf("C18: recipient %s has no messages", k)
		}
	}
	return nil
}
