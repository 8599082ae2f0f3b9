package fsm

import (
	"iter"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Published ports have no records. They are derived from the specs, and admission keeps each port
// number within one tree.

// portScope selects which specs State.declared yields. Each scope omits at least what the previous one
// does, except that only publishing includes stepSpecs.
type portScope uint8

const (
	allSpecs portScope = iota
	// static omits the children of templates.
	static
	// publishing may omit specs that publish nothing.
	publishing
	// listening also omits the initial children that a start has yet to add. It is evaluated after
	// every entry, so it must not visit each child of a large supervisor while that starts.
	listening
)

// declared yields the worker specs that are in effect or may take effect without a further admission:
// those of children, of reverts, and of operations that are in progress or queued.
func (s *State) declared(scope portScope) iter.Seq2[sup.Name, *sup.ChildSpec] {
	return s.declaredWith(scope, allMentions)
}

// declaredWith is like declared, but may omit the specs that have none of the wanted names.
func (s *State) declaredWith(scope portScope, wanted mentions) iter.Seq2[sup.Name, *sup.ChildSpec] {
	return func(yield func(sup.Name, *sup.ChildSpec) bool) {
		for sv := range s.supervisors.All() {
			if rec := sv.record; rec.Status == sup.StatusStopped || scope != allSpecs && rec.hasTemplate() {
				continue
			}
			fields := sv.declaredFields(scope)
			if scope == publishing && sv.record.applying() && s.has(feature.HeldPorts) {
				fields |= stepSpecs // a replacement that has started can still be reverted
			}
			for held := range sv.specs(s.mentioning(sv, wanted, fields)) {
				for k, c := range held.workers(sup.DeclaredWorkers) {
					if !yield(k.Supervisor, c) {
						return
					}
				}
			}
		}
	}
}

// declaredFields returns the fields of a supervisor that can hold a spec of the scope. It omits the fields
// that the replica index shows to have no published port or route.
func (sv *supervisor) declaredFields(scope portScope) specScope {
	fields, op := queuedManifests|ownManifest, sv.record.Op
	mayRevertToListener := op != nil && op.Kind != opStarting && sv.replicas.listened
	if scope <= static || sv.replicas.publishers > 0 || sv.subs > 0 || mayRevertToListener {
		fields |= currentSpecs | revertSpecs
	}
	if scope <= static || sv.replicas.listened {
		fields |= nextManifest
	}
	if scope != listening {
		fields |= unaddedSpecs
	}
	return fields
}

// publishedBy returns the children of a manifest that publish a port, by port number.
func publishedBy(n sup.Name, spec *sup.Spec) (ports map[int]sup.Key) {
	for k, c := range spec.Workers(n, sup.DeclaredWorkers) {
		for _, p := range c.Publish {
			if ports == nil {
				ports = map[int]sup.Key{}
			}
			ports[p.Listen.Port()] = k
		}
	}
	return ports
}

// mayPublish rejects children of supervisor n whose ports or routes are taken. own names the tree that an
// apply replaces, or is empty. The ports and routes of that tree count as free.
func (s *State) mayPublish(n sup.Name, spec *sup.Spec, own sup.Name, assumedSecrets ...string) *sup.Problem {
	if p := s.mayRoute(n, spec, own, assumedSecrets...); p != nil {
		return p
	}
	ports := publishedBy(n, spec)
	if len(ports) == 0 {
		return nil
	}
	// Choose the lowest port and holder, so that the message does not depend on the order of records.
	var port int
	var holder string
	for of, c := range s.declaredWith(publishing, mentionsOf(anyPublishedPort)) {
		for _, p := range c.Publish {
			at := p.Listen.Port()
			if _, wanted := ports[at]; !wanted || TopLevel(of) == own {
				continue
			}
			k := sup.Key{Supervisor: of, Child: c.ManifestID()}.String()
			sortsFirst := at < port || at == port && k < holder
			if port == 0 || sortsFirst {
				port, holder = at, k
			}
		}
	}
	if port == 0 {
		return nil
	}
	return invalidField("publish", "%s cannot publish port %d, because %s publishes it; choose another port", ports[port], port, holder)
}
