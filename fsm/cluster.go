package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/textutil"
	sup "github.com/supnode/supnode/supervisor"
)

// bootstrap initializes a new cluster.
func (tx *txn) bootstrap(c *Bootstrap) Result {
	if tx.cluster != "" || c.Cluster == "" {
		return stale()
	}
	tx.cluster, tx.settings, tx.version = c.Cluster, c.Settings, max(c.Version, 1)
	tx.adoptsTokens = tx.has(feature.StoredTokens)
	return Result{Status: OK}
}

// upgrade raises the cluster version once all participants support it. Agents that are down are
// ignored, and rejected on their return if they are too old.
func (tx *txn) upgrade(c *Upgrade) Result {
	if p := tx.checkUpgrade(c, nil); p != nil {
		return refused(p)
	}
	from := tx.version
	tx.version = max(from, c.Version)
	tx.migrate(from)
	return Result{Status: OK, Outcome: &Outcome{}}
}

// Upgradable returns the problem that prevents an upgrade, or nil. A server that has not joined
// yet prevents it, because its version is unknown.
func (s *State) Upgradable(to *Upgrade, servers ...sup.NodeName) *sup.Problem {
	if p := s.forDisplay().checkUpgrade(to, servers); p != nil {
		p.Detail = renameVersion(p.Detail)
		renameVersionIn(p.Reasons)
		return p
	}
	// These checks are not in Apply, because even a refused entry would rule out a downgrade.
	return cmp.Or(s.checkLiteralSecrets(to), s.checkNoStart(to))
}

// checkNoStart delays an upgrade while an app starts, so that the start ends under the rules under which it began.
func (s *State) checkNoStart(to *Upgrade) *sup.Problem {
	for t := range s.trees.All() {
		if rec := s.Supervisor(t.Name); to.Version > s.version && rec != nil && rec.starting() {
			return &sup.Problem{Code: sup.CodeBusy, Supervisor: t.Name, Detail: fmt.Sprintf(
				"%s is starting; upgrade the cluster when it runs, or stop it with `supnode stop %[1]s`", t.Name)}
		}
	}
	return nil
}

func (s *State) checkUpgrade(to *Upgrade, servers []sup.NodeName) *sup.Problem {
	older := s.older(to.Version)
	for _, name := range servers {
		n, disk := s.Node(name), newestDiskID(s.servers, name)
		if n == nil || !n.Live() && disk != "" && disk != n.ID { // a new disk may have come with an older program
			older = append(older, sup.NodeReason{Node: name, Reason: "it has not joined yet"})
		}
	}
	// A server that has lost its data and is not running will be replaced, so its version does not matter.
	older = slices.DeleteFunc(older, func(r sup.NodeReason) bool {
		n := s.Node(r.Node)
		return slices.Contains(to.Emptied, r.Node) && (n == nil || !n.Live())
	})
	if len(older) == 0 {
		return nil
	}
	return &sup.Problem{Code: sup.CodeOlderNodes, Node: older[0].Node, Reasons: older,
		Detail: s.text("state version %d is not supported by %s: install this version of supnode on one node at a time, then retry",
			to.Version, Names(older))}
}

// Older lists, by name, the servers and live agents that do not support a cluster version.
func (s *State) Older(version int) []sup.NodeReason {
	older := s.forDisplay().older(version)
	renameVersionIn(older)
	return older
}

func (s *State) older(version int) (older []sup.NodeReason) {
	for _, m := range s.members {
		n, down := m.node, ""
		// Level is the highest cluster version that the node supports.
		if n.Level >= uint64(version) || !n.Voter && !n.Live() {
			continue
		}
		if !n.Live() {
			down = s.text(" and is down; if its disk is lost, start this version there with an empty data_dir")
		}
		older = append(older, sup.NodeReason{Node: n.Name, Reason: s.text("it supports state version %d%s", n.Level, down)})
	}
	return older
}

// Names formats the node names in a list of reasons for use in a sentence.
func Names(of []sup.NodeReason) string {
	names := make([]string, len(of))
	for i, r := range of {
		names[i] = string(r.Node)
	}
	return textutil.List(names)
}

// establish begins a leader's term.
func (tx *txn) establish(c *Establish) Result {
	if c.Term <= tx.term {
		return stale()
	}
	tx.leader, tx.term = c.Leader, c.Term
	tx.emit(sup.Event{Type: sup.EventLeaderChanged, Leader: c.Leader, Term: c.Term})
	return Result{Status: OK}
}

// set changes cluster settings. The leader has already checked that the servers' Raft timeouts
// allow a shorter lease (D1).
func (tx *txn) set(c *Set) Result {
	next := tx.settings.With(c)
	if wrong := next.Wrong(); len(wrong) > 0 {
		return refused(sup.InvalidSpec(wrong))
	}
	tx.setTTL(&SetTTL{HeartbeatInterval: next.HeartbeatInterval, LeaseTTL: next.LeaseTTL})
	tx.settings, tx.limitChanged = next, true
	return Result{Status: OK, Outcome: &Outcome{}}
}

// setTTL changes the lease settings. The larger TTL is kept until a leader has waited it out (protocol.md, Names).
func (tx *txn) setTTL(c *SetTTL) Result {
	tx.retiring = max(tx.retiring, tx.settings.LeaseTTL)
	tx.settings.HeartbeatInterval, tx.settings.LeaseTTL = c.HeartbeatInterval, c.LeaseTTL
	if tx.retiring <= c.LeaseTTL {
		tx.retiring = 0
	}
	return Result{Status: OK}
}

// ttlRetired drops the previous, longer TTL.
func (tx *txn) ttlRetired(c *TTLRetired) Result {
	if tx.retiring == 0 || tx.retiring != c.LeaseTTL {
		return stale()
	}
	tx.retiring = 0
	return Result{Status: OK}
}

// bump increments the generation, which ends all sessions (protocol.md, Restore and recovery). The
// recorded slot holders may be out of date, so nothing is placed and no stop is acknowledged until
// Released.
func (tx *txn) bump(c *Bump) Result {
	if c.Gen <= tx.gen {
		return stale()
	}
	tx.gen, tx.onHold, tx.forgot = c.Gen, true, nil
	if tx.has(feature.StatusTimes) {
		tx.holdSince = tx.clock
	}
	tx.restartSchedules()
	for _, m := range tx.members {
		if m.node.Live() {
			tx.disconnect(m, whyNewGeneration, nil)
		}
	}
	return Result{Status: OK}
}

// endHold ends the hold after a bump: deferred stops complete and placement resumes.
func (tx *txn) endHold(c *Released) Result {
	if !tx.onHold || c.Gen != tx.gen || tx.lostSlots > 0 {
		return stale()
	}
	tx.onHold, tx.holdSince = false, 0
	for _, sv := range slices.Collect(tx.supervisors.All()) {
		var deferred []sup.ChildID
		for child := range sv.children.All() {
			stopWasDeferred := child.Why != whyNone && child.Phase == Unplaced
			stopsInOrder := sv.record.stopping() && !sv.record.stopsTogether() // stopNext completes those stops
			if stopWasDeferred && !stopsInOrder {
				deferred = append(deferred, child.Key.Child)
			}
		}
		for _, id := range deferred {
			tx.stoppedSlot(sv, sv.children.Get(id))
		}
		tx.noteSchedules(sv)
		tx.touch(sv)
		tx.advanceAll() // advance supervisors in creation order
	}
	return Result{Status: OK}
}
