package fsm

import (
	"iter"

	sup "github.com/supnode/supnode/supervisor"
)

// Published ports have no records. They are derived from the specs, and admission keeps each port
// number within one tree.

// walkManifest visits the specs that a manifest declares at any depth, until visit returns false.
func walkManifest(n sup.Name, spec *sup.Spec, visit func(sup.Name, *sup.ChildSpec) bool) bool {
	if spec == nil {
		return true
	}
	for i := range spec.Children {
		if !walkChild(n, &spec.Children[i], visit) {
			return false
		}
	}
	for i := range spec.EmptySets {
		if !walkChild(n, &spec.EmptySets[i].Spec, visit) {
			return false
		}
	}
	return true
}

func walkChild(n sup.Name, c *sup.ChildSpec, visit func(sup.Name, *sup.ChildSpec) bool) bool {
	if c.Supervisor != nil {
		return walkManifest(n.Sub(c.ID), c.Supervisor, visit)
	}
	return visit(n, c)
}

// specScope selects the specs that declared yields.
type specScope uint8

const (
	allSpecs specScope = iota
	// publishing may omit specs that publish nothing.
	publishing
	// listening also omits the initial children that a start has yet to add. It is evaluated after
	// every entry, so it must not visit each child of a large supervisor while that starts.
	listening
)

// declared yields the worker specs that are in effect or may take effect without a further admission:
// those of children, of reverts, and of operations that are in progress or queued.
func (s *State) declared(scope specScope) iter.Seq2[sup.Name, *sup.ChildSpec] {
	return func(yield func(sup.Name, *sup.ChildSpec) bool) {
		for sv := range s.supervisors.All() {
			if rec := sv.record; rec.Status != sup.StatusStopped && (scope == allSpecs || !rec.simple()) && !sv.walkDeclared(scope, yield) {
				return
			}
		}
	}
}

func (sv *supervisor) walkDeclared(scope specScope, visit func(sup.Name, *sup.ChildSpec) bool) bool {
	rec, op := sv.record, sv.record.Op
	if scope == allSpecs || sv.replicas.publishers > 0 || sv.subs > 0 || op != nil && op.Kind != OpStarting {
		for c := range sv.children.All() {
			if !walkChild(rec.Name, c.Spec, visit) || c.Swap != nil && !walkChild(rec.Name, c.Swap.Old, visit) {
				return false
			}
		}
	}
	if op != nil && !walkManifest(rec.Name, op.Next, visit) {
		return false
	}
	if op != nil && scope != listening && !walkManifest(rec.Name, &sup.Spec{Children: op.Rest}, visit) {
		return false
	}
	for _, q := range rec.Queue {
		if q.ApplyManifest != nil && !walkManifest(rec.Name, &q.ApplyManifest.Spec, visit) {
			return false
		}
	}
	return walkManifest(rec.Name, rec.Spec, visit)
}

// publishedBy returns the children of a manifest that publish a port, by port number.
func publishedBy(n sup.Name, spec *sup.Spec) (ports map[int]sup.Key) {
	walkManifest(n, spec, func(n sup.Name, c *sup.ChildSpec) bool {
		for _, p := range c.Publish {
			if ports == nil {
				ports = map[int]sup.Key{}
			}
			ports[p.Listen.Port()] = sup.Key{Supervisor: n, Child: c.ManifestID()}
		}
		return true
	})
	return ports
}

// mayPublish rejects children of supervisor n whose ports are already published. The ports of the
// tree named own are available, because an apply reassigns them.
func (s *State) mayPublish(n sup.Name, spec *sup.Spec, own sup.Name) *sup.Problem {
	ports := publishedBy(n, spec)
	if len(ports) == 0 {
		return nil
	}
	// Choose the lowest port and holder, so that the message does not depend on the order of records.
	var port int
	var holder string
	for of, c := range s.declared(publishing) {
		for _, p := range c.Publish {
			at := p.Listen.Port()
			if _, wanted := ports[at]; wanted && topLevel(of) != own {
				if k := (sup.Key{Supervisor: of, Child: c.ManifestID()}).String(); port == 0 || at < port || at == port && k < holder {
					port, holder = at, k
				}
			}
		}
	}
	if port == 0 {
		return nil
	}
	return invalidField("publish", "%s cannot publish port %d, because %s publishes it; choose another port", ports[port], port, holder)
}
