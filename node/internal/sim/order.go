package sim

import sup "github.com/supnode/supnode/supervisor"

// place is a child's position in the start order: its manifest position, or the log index of its
// start (S6). Zero means unknown.
type place struct {
	known bool
	epoch int
	index uint64
	nth   int
}

// before reports whether p comes before q in the start order.
func (p place) before(q place) bool {
	switch {
	case p.epoch != q.epoch:
		return p.epoch < q.epoch
	case p.index != q.index:
		return p.index < q.index
	}
	return p.nth < q.nth
}

// supervisorOf is the supervisor of a child as its client knows it, or nil.
func (g *ledger) supervisorOf(n sup.Name) *clientSupervisor { return g.families[n] }

// siblings returns a child's running siblings and their client records, in order of first
// appearance.
func (g *ledger) siblings(l *life) (others []*life, of []*clientChild) {
	for _, f := range g.kin[l.key.Supervisor] {
		if f.key == l.key {
			continue
		}
		for _, o := range f.live {
			if o.counts() {
				others, of = append(others, o), append(of, g.childOf(f.key))
			}
		}
	}
	return others, of
}

// childOf is a child as its client knows it, or nil.
func (g *ledger) childOf(k sup.Key) *clientChild {
	if f := g.families[k.Supervisor]; f != nil {
		for _, c := range f.kids {
			if c.key == k {
				return c
			}
		}
	}
	return nil
}

// later reports whether a comes after b in the start order, for certain.
func later(a, b *clientChild) bool {
	return a != nil && b != nil && a.place.known && b.place.known && b.place.before(a.place)
}

// startsInOrder checks a start under a group strategy (I6). No sibling may be in init (S10), no
// earlier one stopping, and no later one already started.
func (g *ledger) startsInOrder(l *life) {
	f := g.supervisorOf(l.key.Supervisor)
	if f == nil || !f.spec.Strategy.InOrder() {
		return
	}
	g.w.stats.Ordered++
	mine, own := g.childOf(l.key), g.fact(l.key)
	others, kids := g.siblings(l)
	for i, o := range others {
		switch {
		case !o.inited:
			g.w.fail("I6", "%s %s starts on %s before the init of %s %s on %s has returned", l.key, l.inc, l.h.name, o.key, o.inc, o.h.name)
		case f.changing:
		case o.asked > 0 && later(mine, kids[i]):
			g.w.fail("I6", "%s %s starts on %s while %s, which comes before it, is being stopped on %s", l.key, l.inc, l.h.name, o.key, o.h.name)
		case later(kids[i], mine) && o.startedAt > own.ended && (!own.cleanEnd || mine.spec.Restart == sup.Permanent) &&
			o.inc.Index > f.changed && own.newest.Index >= f.changed && (own.last == nil || !g.taken(own, mine, own.last)):
			g.w.fail("I6", "%s %s starts on %s after its later sibling %s %s on %s", l.key, l.inc, l.h.name, o.key, o.inc, o.h.name)
		}
	}
	if own.asked > 0 && own.last != nil && own.last.dead && f.spec.Strategy == sup.RestForOne && !f.mayBeTerminated() && !f.changing && own.newest.Index > f.changed && !g.mayHaveRestarted(f, own) {
		for _, o := range g.kin[l.key.Supervisor] {
			if o != own && o.startedAt > own.asked && !later(g.childOf(o.key), mine) {
				return
			}
		}
		g.w.fail("I6", "%s was stopped and restarts on %s, but no earlier sibling restarted (S9)", l.key, l.h.name)
	}
}

// mayHaveRestarted reports whether a supervisor may have been started again, with its parent or by it, since a child was placed last.
func (g *ledger) mayHaveRestarted(f *clientSupervisor, own *fact) bool {
	if _, below := f.name.Parent(); !below {
		return false
	}
	x := g.windows.newestOf(f.name)
	return x == nil || g.w.raft.epoch > 0 || x.created > own.newest.Index
}

// mayBeTerminated reports whether a child's termination was ever requested or may have gone unobserved.
func (f *clientSupervisor) mayBeTerminated() bool {
	for _, k := range f.kids {
		if k.doomed || k.belief == unknown && f.changed > 0 || k.spec.Supervisor != nil { // a subtree has no process to observe
			return true
		}
	}
	return false
}

// moves notes that an incarnation is to move.
func (g *ledger) moves(k sup.Key, inc sup.Incarnation) {
	f := g.fact(k)
	if f.moved == nil {
		f.moved = map[sup.Incarnation]bool{}
	}
	f.moved[inc] = true
}

// taken reports whether a run may have been stopped manually or for a move, outside its group's
// order.
func (g *ledger) taken(f *fact, k *clientChild, l *life) bool {
	return k.hands > 0 || l.inc.Index <= k.handed || f.moved[l.inc] || l.p.leaving || g.leaving[l.session]
}

// asksToStop checks an ordered stop (I6): later children have exited and no sibling is stopping
// (S8, S9, S13).
func (g *ledger) asksToStop(l *life) {
	f, own, mine := g.supervisorOf(l.key.Supervisor), g.fact(l.key), g.childOf(l.key)
	if f == nil || f.simple() || f.changing || l.inc.Index <= f.changed || mine == nil || g.taken(own, mine, l) {
		return
	}
	l.asked = g.w.now
	g.w.stats.Ordered++
	g.stopsAmongTrees(l)
	others, kids := g.siblings(l)
	for i, o := range others {
		switch {
		case o.asked > 0:
			g.w.fail("I6", "%s %s is asked to stop on %s while %s %s is still stopping on %s", l.key, l.inc, l.h.name, o.key, o.inc, o.h.name)
		case later(kids[i], mine):
			g.w.fail("I6", "%s %s is asked to stop on %s while its later sibling %s %s is running on %s", l.key, l.inc, l.h.name, o.key, o.inc, o.h.name)
		}
	}
}
