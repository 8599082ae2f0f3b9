package fsm

import (
	"iter"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// This file has the only walk over the specs in the state. A new field that holds a spec needs a
// specScope here; TestSpecsReachEveryField fails until it has one.

// specScope is a set of the fields that hold specs.
type specScope uint16

// The fields of a supervisor, in the order in which specs visits them. Each child yields all of its own
// fields before the next child.
const (
	currentSpecs    specScope = 1 << iota // the spec of each child
	nextRunSpecs                          // the spec that the next run of a schedule will have
	revertSpecs                           // the spec that returns if a child's replacement fails
	stepSpecs                             // the specs that a rollout may yet give to a child
	nextManifest                          // the manifest of the apply in progress
	unaddedSpecs                          // the initial children that a start has yet to add
	queuedManifests                       // the manifests of queued applies
	queuedChildren                        // the children of queued start_child requests
	ownManifest                           // the supervisor's template and empty replica sets
	endedSpecs                            // all specs of the children that were removed

	// The fields of a tree.
	pendingManifest // the manifest of the start or apply in progress
	retainedSpecs   // all specs that a resume, or the start of a sub-supervisor, would bring back
	olderRevisions  // the revisions before previousRevision
	previousRevision
	lastRevision

	childSpecs = currentSpecs | nextRunSpecs | revertSpecs | stepSpecs
	everySpec  = lastRevision<<1 - 1 // all bits up to lastRevision
)

// heldSpec is one spec in the state. It is either a manifest or the spec of a child.
type heldSpec struct {
	of       sup.Name       // the supervisor that the manifest describes, or that has the child
	manifest *sup.Spec      // nil for a child
	spec     *sup.ChildSpec // nil for a manifest; see ownSpec for its ID
	child    *Child         // the record that holds spec, if any
}

// workers yields the workers of the spec at any depth.
func (h heldSpec) workers(scope sup.WorkerScope) iter.Seq2[sup.Key, *sup.ChildSpec] {
	if h.manifest != nil {
		return h.manifest.Workers(h.of, scope)
	}
	return h.spec.Workers(h.of, scope)
}

// asChild returns the spec, with a manifest wrapped as a sub-supervisor.
func (h heldSpec) asChild() sup.ChildSpec {
	if h.manifest != nil {
		return sup.ChildSpec{Supervisor: h.manifest}
	}
	return *h.spec
}

// specs yields the selected specs of a supervisor, without those in the records of its sub-supervisors.
func (sv *supervisor) specs(scope specScope) iter.Seq[heldSpec] {
	return func(yield func(heldSpec) bool) {
		w := specWalk{scope: scope, yield: yield}
		w.supervisor(sv.record, sv.children.All())
	}
}

// mentioning omits the specs of children from fields if none of them can have a wanted name. An operation gives the
// children further specs without updating the filter, so it omits nothing during one.
func (s *State) mentioning(sv *supervisor, wanted mentions, fields specScope) specScope {
	has := &sv.replicas.mentions
	overlaps := has[0]&wanted[0]|has[1]&wanted[1]|has[2]&wanted[2]|has[3]&wanted[3] != 0
	if overlaps || wanted == allMentions || sv.record.Op != nil || s.fullScans {
		return fields
	}
	return fields &^ childSpecs
}

// specs yields the selected specs of a tree, without those of its running supervisors. t may be nil.
func (t *tree) specs(scope specScope) iter.Seq[heldSpec] {
	return func(yield func(heldSpec) bool) {
		if w := (specWalk{scope: scope, yield: yield}); t != nil {
			w.tree(&t.treeHeader, t.retained, t.detached.All(), t.shelved.All(), t.removed.keys())
		}
	}
}

type specWalk struct {
	scope specScope
	yield func(heldSpec) bool
	done  bool // yield has returned false
}

func (w *specWalk) wants(field specScope) bool { return w.scope&field != 0 && !w.done }

func (w *specWalk) visit(field specScope, h heldSpec) {
	if w.wants(field) && (h.manifest != nil || h.spec != nil) {
		w.done = !w.yield(h)
	}
}

// all calls walk with every field selected, provided that the given field is selected.
func (w *specWalk) all(field specScope, walk func()) {
	if scope := w.scope; w.wants(field) {
		w.scope = everySpec
		walk()
		w.scope = scope
	}
}

func (w *specWalk) supervisor(rec *Supervisor, children iter.Seq[*Child]) {
	n := rec.Name
	w.children(n, children)
	if op := rec.Op; op != nil {
		w.visit(nextManifest, heldSpec{of: n, manifest: op.Next})
		for _, r := range op.Relocations {
			w.visit(revertSpecs, heldSpec{of: r.From.Supervisor, spec: r.Old})
			for _, other := range r.Others {
				w.visit(revertSpecs, heldSpec{of: r.From.Supervisor, spec: other})
			}
		}
		for i := 0; i < len(op.Rest) && w.wants(unaddedSpecs); i++ {
			w.visit(unaddedSpecs, heldSpec{of: n, spec: &op.Rest[i]})
		}
	}
	for _, q := range rec.Queue {
		switch start := q.StartChild; {
		case q.ApplyManifest != nil:
			w.visit(queuedManifests, heldSpec{of: n, manifest: &q.ApplyManifest.Spec})
		case start != nil && start.Spec != nil:
			w.visit(queuedChildren, heldSpec{of: n, spec: start.Spec})
		case start != nil && rec.hasTemplate() && w.wants(queuedChildren):
			w.visit(queuedChildren, heldSpec{of: n, spec: new(rec.nextTemplateChild(start.Args))})
		}
	}
	w.visit(ownManifest, heldSpec{of: n, manifest: rec.Spec})
	w.all(endedSpecs, func() { w.children(n, slices.Values(rec.Ended)) })
}

func (w *specWalk) children(n sup.Name, children iter.Seq[*Child]) {
	if !w.wants(childSpecs) {
		return
	}
	for c := range children {
		w.visit(currentSpecs, heldSpec{of: n, spec: c.Spec, child: c})
		if c.Schedule != nil {
			w.visit(nextRunSpecs, heldSpec{of: n, spec: c.Schedule.NextSpec, child: c})
		}
		if c.Swap != nil {
			w.visit(revertSpecs, heldSpec{of: n, spec: c.Swap.Old, child: c})
		}
		if c.Step != nil {
			w.visit(stepSpecs, heldSpec{of: n, spec: c.Step.Subtree, child: c})
		}
		if c.Step != nil && c.Step.Previous != nil {
			w.visit(stepSpecs, heldSpec{of: n, spec: c.Step.Previous.Old, child: c})
		}
		if w.done {
			return
		}
	}
}

func (w *specWalk) tree(t *treeHeader, retained []*Child, detached ...iter.Seq[*detachedCheckpoint]) {
	w.visit(pendingManifest, heldSpec{of: t.Name, manifest: t.Pending})
	w.all(retainedSpecs, func() {
		w.children(t.Name, slices.Values(retained))
		for _, set := range detached {
			for d := range set {
				if d.Record != nil {
					w.children(d.Key.Supervisor, slices.Values([]*Child{d.Record}))
				}
			}
		}
		if t.Stopped != nil {
			w.supervisor(t.Stopped, slices.Values([]*Child{}))
		}
	})
	for i, r := range t.Revisions {
		// The three scopes are adjacent bits: the newest revision gets lastRevision, the one before it
		// previousRevision, and all others olderRevisions.
		field := max(lastRevision>>(len(t.Revisions)-1-i), olderRevisions)
		w.visit(field, heldSpec{of: t.Name, manifest: r.Spec})
	}
}
