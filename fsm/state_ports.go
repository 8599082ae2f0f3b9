package fsm

import (
	"iter"

	sup "github.com/supnode/supnode/supervisor"
)

// Published ports have no records. They are derived from the specs, and admission keeps each port
// number within one tree.

// specScope selects the specs that declared yields.
type specScope uint8

const (
	allSpecs specScope = iota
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
	rec, op, more := sv.record, sv.record.Op, true
	each := func(k sup.Key, c *sup.ChildSpec) bool {
		more = more && visit(k.Supervisor, c)
		return more
	}
	if scope <= static || sv.replicas.publishers > 0 || sv.subs > 0 || op != nil && op.Kind != OpStarting && sv.replicas.listened {
		for c := range sv.children.All() {
			c.Spec.Workers(rec.Name, sup.DeclaredWorkers)(each)
			if c.Swap != nil {
				c.Swap.Old.Workers(rec.Name, sup.DeclaredWorkers)(each)
			}
		}
	}
	if op != nil && (scope <= static || sv.replicas.listened) {
		op.Next.Workers(rec.Name, sup.DeclaredWorkers)(each)
	}
	if op != nil && scope != listening {
		(&sup.Spec{Children: op.Rest}).Workers(rec.Name, sup.DeclaredWorkers)(each)
	}
	for _, q := range rec.Queue {
		if q.ApplyManifest != nil {
			q.ApplyManifest.Spec.Workers(rec.Name, sup.DeclaredWorkers)(each)
		}
	}
	rec.Spec.Workers(rec.Name, sup.DeclaredWorkers)(each)
	return more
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

// mayPublish rejects children of supervisor n whose ports or routes are taken. Those of the
// tree named own are available, because an apply reassigns them.
func (s *State) mayPublish(n sup.Name, spec *sup.Spec, own sup.Name) *sup.Problem {
	if p := s.mayRoute(n, spec, own); p != nil {
		return p
	}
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
