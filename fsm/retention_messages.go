package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// purgeMessages deletes the messages that the purged tree top has sent and that are undeliverable. It
// returns the result of the purge.
func (tx *txn) purgeMessages(top sup.Name) Result {
	recipients := map[sup.Name]keySet{} // by tree; empty for older versions, which delete every message
	deleted := 0
	for _, m := range slices.Collect(tx.Messages("")) {
		if !within(m.From.Supervisor, top) {
			continue
		}
		to, tree := m.Send.To, TopLevel(m.Send.To.Supervisor)
		if recipients[tree] == nil && tx.has(feature.SavedState) {
			recipients[tree] = tx.possibleRecipients(tree)
		}
		template := sup.Key{Supervisor: to.Supervisor} // a template could still create the recipient
		deliverable := recipients[tree][to] || recipients[tree][template]
		if !deliverable {
			tx.removeMessage(m)
			deleted++
		}
	}
	res := done(top, "")
	if tx.has(feature.SavedState) {
		res.Outcome.DeletedMessages, res.Outcome.WaitingMessages = deleted, tx.messages.toTree[top]
	}
	return res
}

// possibleRecipients returns the workers that a running or stopped tree has, retains or can create. A
// key without a child ID stands for all children of a template.
func (s *State) possibleRecipients(top sup.Name) keySet {
	set, t := keySet{}, s.trees.Get(top)
	if t == nil {
		return set
	}
	add := func(held heldSpec) {
		if held.child != nil && isShared(held.spec) {
			held.spec = held.child.ownSpec()
		}
		for k, spec := range held.workers(sup.DeclaredWorkers) {
			set[sup.Key{Supervisor: k.Supervisor, Child: spec.ID}] = true
		}
	}
	if manifest := t.manifest(); manifest != nil {
		add(heldSpec{of: top, manifest: manifest})
	}
	for held := range t.specs(pendingManifest | retainedSpecs) {
		add(held)
	}
	for d := range t.detached.All() {
		set[d.Key] = true
	}
	for d := range t.removed.keys() {
		set[d.Key] = true
	}
	for sv := range s.supervisors.All() {
		if sv.record.Status != sup.StatusStopped && TopLevel(sv.record.Name) == top {
			for held := range sv.specs(everySpec &^ endedSpecs) {
				add(held)
			}
		}
	}
	return set
}

// hasLeftMessages reports whether messages of a tree that no longer exists are still waiting.
func (s *State) hasLeftMessages(top sup.Name) bool {
	if !s.has(feature.SavedState) || s.Supervisor(top) != nil {
		return false
	}
	for out := range s.messages.outboxes.All() {
		if TopLevel(out.name) == top {
			return true
		}
	}
	return false
}
