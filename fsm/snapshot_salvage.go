package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Salvage is the way out of a state that fails Check because of an unknown bug. It repairs nothing in
// place. It copies what users own (specs, checkpoints, names, manifest history) into an empty state as
// stopped supervisors and resumes them, which recreates all bookkeeping by the ordinary rules.

// RestoreUnchecked is like Restore but accepts a state that violates invariants. Checksums are still
// verified. It is for offline use before Salvage.
func (f *FSM) RestoreUnchecked(r io.ReadCloser) error {
	defer r.Close()
	state, err := restore(r, restoreOptions{Options: f.options, lenient: true})
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state = state
	return nil
}

// Salvage replaces the state with a rebuilt one of the latest version and describes what was lost.
// The new state knows of no running child, so Recover must follow.
func (f *FSM) Salvage() (losses []string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	state, losses, err := f.state.salvage()
	if err != nil {
		return nil, fmt.Errorf("cannot salvage the state; restore a saved snapshot instead: %w", err)
	}
	f.state = state
	return losses, nil
}

func (s *State) salvage() (next *State, losses []string, err error) {
	if next, err = s.withoutSupervisors(); err != nil {
		return nil, nil, err
	}
	children := map[sup.Name][]*Child{} // by top-level supervisor
	for sv := range s.supervisors.All() {
		top := TopLevel(sv.record.Name)
		for c := range sv.children.All() {
			children[top] = append(children[top], c)
			// A command that outlives its lease must be stopped before another copy starts.
			// A node that has left runs nothing, even if its slots have yet to be freed.
			if n := next.Node(c.Node); c.SurvivesDisconnect() && n != nil && n.Status != MemberLeft {
				next.orphans.add(Orphan{Key: c.Key, Inc: c.Inc, Node: c.Node, ShutdownTimeout: c.StopTimeout()})
			}
		}
	}
	for sv := range s.supervisors.All() {
		rec := sv.record
		if TopLevel(rec.Name) != rec.Name || rec.Status == sup.StatusStopped && s.trees.Get(rec.Name) == nil {
			continue
		}
		t, dropped := s.salvageTree(sv, children[rec.Name])
		if len(dropped) > 0 {
			losses = append(losses, fmt.Sprintf("%s: temporary and nested dynamic children are dropped (%d, such as %s)",
				rec.Name, len(dropped), dropped[0]))
		}
		if rec.applying() {
			losses = append(losses, fmt.Sprintf("%s: an apply was in progress; apply the manifest again", rec.Name))
		}
		p := next.begin().adopt(t, rec.Status != sup.StatusStopped && !rec.stopping())
		if p != nil {
			losses = append(losses, fmt.Sprintf("%s: left stopped: %s", rec.Name, p.Detail))
		}
	}
	return next, losses, next.Check()
}

// withoutSupervisors returns a copy of the settings, nodes, secrets, durable messages and events.
func (s *State) withoutSupervisors() (*State, error) {
	old := s.Capture()
	m := &Image{head: old.head, secrets: old.secrets, messages: old.messages, events: old.events}
	m.head.Names, m.head.Version = nil, format.Version
	for _, n := range old.nodes {
		n = new(*n)
		n.Losses = nil
		m.nodes = append(m.nodes, n)
	}
	// Writing and reading a snapshot rebuilds all indexes.
	var b bytes.Buffer
	if _, err := m.WriteTo(&b); err != nil {
		return nil, err
	}
	return restore(&b, restoreOptions{lenient: true})
}

// salvageTree returns the data that a stop of the top-level supervisor sv would retain, and the keys of
// the descendants that a resume will not bring back.
func (s *State) salvageTree(sv *supervisor, descendants []*Child) (t *tree, dropped []sup.Key) {
	rec := sv.record
	old := cmp.Or(s.trees.Get(rec.Name), &tree{})
	t = &tree{
		treeHeader: treeHeader{
			Name: rec.Name, Revisions: old.Revisions, Attempted: old.Attempted, Attempts: old.Attempts,
			Retains: true, Completed: old.Completed, Maintenance: old.Maintenance, KeptRoutes: old.KeptRoutes,
		},
	}
	checkpoints := slices.Collect(old.detached.All())
	// Use the children from the last stop, unless a start in progress was going to replace them.
	if old.Retains && (old.takesRetainedChildren() || !rec.starting()) {
		rec, t.retained, t.retainedBytes = cmp.Or(old.Stopped, rec), old.retained, old.retainedBytes
		checkpoints = slices.AppendSeq(checkpoints, old.shelved.All())
	} else {
		t.retain(s.childrenToRetain(sv)...)
	}
	t.Stopped = &Supervisor{
		Name: rec.Name, Spec: rec.Spec, Created: sv.record.Created, Home: rec.Home, Once: rec.Once, NextOrder: rec.NextOrder,
		Status: sup.StatusStopped, Reason: cmp.Or(rec.Reason, sup.ReasonShutdown), Exceeded: rec.Exceeded,
	}
	for _, d := range checkpoints {
		if t.detached.Get(d.Key) == nil {
			t.detached.put(d)
		}
	}
	for d := range old.removed.keys() {
		t.removed.put(d)
	}
	spec, declared := t.retainedSpec(), keySet{}
	declared.add(t.Name, &spec)
	for _, c := range descendants {
		declared.add(c.Key.Supervisor.Sub(c.Key.Child), c.Spec.Supervisor)
	}
	for _, c := range slices.Backward(descendants) { // keys before the sub-supervisors that hold them
		parent := s.supervisors.Get(c.Key.Supervisor)
		if parent != sv && !declared[c.Key] && c.isRetainable() && s.returns(t, startNested, parent.record, c) {
			t.detached.setRecord(c.Key, s.detachedRecord(parent, c))
		}
	}
	returning := t.addExpected(keySet{}, t.Name, &spec)
	for _, c := range descendants {
		if !returning[c.Key] {
			dropped = append(dropped, c.Key)
			generated := s.Supervisor(c.Key.Supervisor).isGenerated(c.Key.Child)
			if c.Kept.isState() && c.isRetainable() && !generated && s.has(feature.LastingState) {
				t.removed.put(&detachedCheckpoint{Key: c.Key, Kept: c.Kept.settled(), Behavior: c.Spec.Behavior})
			}
		} else if c.Kept != nil {
			t.detached.put(&detachedCheckpoint{Key: c.Key, Kept: c.Kept, Record: t.detached.records[c.Key.Supervisor][c.Key.Child]})
		}
	}
	return t, dropped
}

// adopt adds a stopped supervisor with its retained data and optionally resumes it.
func (tx *txn) adopt(t *tree, resume bool) *sup.Problem {
	t.Stopped.Stopped = tx.nextTicket()
	ordered.Add(&tx.supervisors, newSupervisor(t.Stopped))
	tx.stopped = append(tx.stopped, t.Name)
	ordered.Add(&tx.trees, t)
	tx.markEdited(t.Name)
	tx.exemptKeys(t)
	tx.recount(t)
	if !resume {
		return nil
	}
	e := Entry{Wall: tx.wall, Commands: []Command{{ResumeSupervisor: &ResumeSupervisor{Name: t.Name}}}}
	return tx.Apply(tx.index+1, e).Results[0].Problem
}
